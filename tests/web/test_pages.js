/** The dashboard's pages as a user sees them, against a real swarm of three nodes. The tests run in order. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { after, afterEach, before, describe, test } from 'node:test';

import { NARROW, WIDE, button, dialog, launchBrowser, logIn, overflowPx, row, verdictIs, visit } from './browser.js';
import { NODES, pretendLargeSwarm } from './large_swarm.js';
import { CAN_RUN_AGENTS, Swarm, waitFor } from './swarm.js';

const ARCS = 16;
/** It has no blank, slash or equals sign, so it is also valid as a node's name. */
const SHORT_MARKUP = '<script>alert(1)<b>';
const MARKUP = '<img src=x onerror=alert(1)><script>alert(2)</script>&amp;';
const PAGES = ['overview', 'nodes', 'files', 'files?path=docs/', 'files?path=docs/&removed=1', 'coordination',
    'coordination?view=locks', 'coordination?view=queues', 'coordination?view=services', 'jobs'];

const swarm = new Swarm();
let browser;
let page;

function writeTree(root, files) {
    for (const [name, content] of Object.entries(files)) {
        fs.mkdirSync(path.dirname(swarm.path(root, name)), { recursive: true });
        fs.writeFileSync(swarm.path(root, name), content);
    }
    return swarm.path(root);
}

function stored(name) {
    return swarm.shoal(['cat', name], { raw: true });
}

async function names(prefix) {
    return (await swarm.json(['ls', '-r', prefix]).catch(() => [])).map(file => file.name);
}

async function choose(label, files) {
    const [chooser] = await Promise.all([page.waitForEvent('filechooser'), button(page, label).click()]);
    await chooser.setFiles(files);
}

async function uploadsEndWith(title) {
    await page.getByRole('heading', { name: title, exact: true }).waitFor();
    await button(page.locator('#uploads'), 'Close').click();
}

async function confirm(label) {
    await button(dialog(page), label).click();
    await dialog(page).waitFor({ state: 'detached' });
}

function secret(label) {
    return dialog(page).getByRole('group', { name: label, exact: true }).innerText();
}

/** The text is on the page literally, and nothing in it has become an element. */
async function showsAsText(scope, text) {
    await scope.getByText(text).first().waitFor();
    assert.equal(await page.locator('body script, body img[src="x"], main b:empty').count(), 0);
}

async function member(name) {
    return (await swarm.json(['status', '--all'])).members.find(member => member.name === name);
}

async function manage(name, action) {
    await button(page, `Manage ${name}`).click();
    await button(dialog(page), action).click();
    await page.locator('.dry-run:not(.idle)').waitFor();
}

function ringShows(summary) {
    return page.getByRole('img', { name: `${ARCS} arcs: ${summary}` }).waitFor();
}

function suite(name, define) {
    describe(name, () => {
        afterEach(() => assert.deepEqual(page.problems.splice(0), []));
        define();
    });
}

function loginTests() {
    test('a login link opens the overview of a healthy swarm', async () => {
        await verdictIs(page, 'Healthy');
        await ringShows(`${ARCS} healthy`);
        await page.locator('canvas[width]').nth(2).waitFor();
        assert.equal(await page.locator('.shares li').count(), 3);
        assert.equal(await page.evaluate(() => document.cookie), '');
    });

    test('a used link and a logout leave the browser without access', async () => {
        const link = await swarm.loginLink();
        const second = await logIn(browser, link);
        await button(second, 'Log out').click();
        await second.getByText('You are logged out').waitFor();
        assert.equal((await second.goto(link)).status(), 401);
        assert.equal((await second.goto(swarm.url)).status(), 401);
        await second.context().close();
    });
}

function transferTests() {
    const tree = { 'big.bin': randomBytes(3_500_000), 'sub/ä b+c%20#?&.txt': 'odd name', 'sub/deep/empty': '' };

    test('a folder is uploaded into a new bucket, and a download equals its source', async () => {
        await visit(page, 'files');
        await button(page, 'New bucket').click();
        await dialog(page).getByLabel('Name').fill('docs');
        await confirm('Create');
        await choose('Upload folder', writeTree('project', tree));
        await uploadsEndWith('Uploaded 3 files');
        for (const [name, content] of Object.entries(tree)) {
            assert.deepEqual(await stored(`docs/project/${name}`), Buffer.from(content));
        }
        await page.getByRole('link', { name: 'project' }).click();
        const [download] = await Promise.all([page.waitForEvent('download'), page.getByLabel('Download big').click()]);
        assert.equal(download.suggestedFilename(), 'big.bin');
        assert.ok(fs.readFileSync(await download.path()).equals(tree['big.bin']));
    });

    test('a dropped folder is uploaded whole, and listed in pages', async () => {
        const files = Object.fromEntries(Array.from({ length: 130 }, (_, n) => [`${1000 + n}.txt`, `${n}`]));
        const data = { items: [], files: [writeTree('many', files)], dragOperationsMask: 1 };
        await visit(page, 'files?path=docs/');
        const devtools = await page.context().newCDPSession(page);
        for (const type of ['dragEnter', 'dragOver', 'drop']) {
            await devtools.send('Input.dispatchDragEvent', { type, x: 400, y: 400, data });
        }
        await uploadsEndWith('Uploaded 130 files');
        assert.deepEqual(await names('docs/many/'), Object.keys(files).map(name => `docs/many/${name}`));

        await visit(page, 'files?path=docs/many/');
        assert.equal(await row(page, '.txt').count(), 100);
        await button(page, 'Next').click();
        await row(page, '1129.txt').waitFor();
        assert.equal(await row(page, '.txt').count(), 30);
        await page.getByLabel('Name starts with').fill('105');
        await row(page, '1050.txt').waitFor();
        assert.equal(await row(page, '.txt').count(), 10);
    });

    test('an upload replaces a file only after confirmation, and the old version can be restored', async () => {
        await swarm.put('docs/notes.txt', 'first');
        await visit(page, 'files?path=docs/');
        await choose('Upload files', path.join(writeTree('new', { 'notes.txt': 'second' }), 'notes.txt'));
        await page.getByText('1 file skipped').waitFor();
        assert.equal(`${await stored('docs/notes.txt')}`, 'first');
        await button(page, 'Replace').click();
        await uploadsEndWith('Uploaded 1 file');
        assert.equal(`${await stored('docs/notes.txt')}`, 'second');
        await button(page, 'notes.txt').click();
        await button(dialog(page), 'Restore').click();
        await waitFor('the first version', async () => `${await stored('docs/notes.txt')}` === 'first');
    });

    test('a share link works without a login', async () => {
        await visit(page, 'files?path=docs/project/sub/');
        await button(page, 'ä b+c%20#?&.txt').click();
        await button(page, 'Share').click();
        await button(page, 'Create link').click();
        assert.equal(await (await fetch(await secret('Link'))).text(), 'odd name');
    });
}

function interruptionTests() {
    const files = Object.fromEntries(['a', 'b', 'c', 'd', 'e'].map(name => [name, name]));

    test('a failed upload is reported by name, and can be retried', async () => {
        await visit(page, 'files?path=docs/');
        await page.route(url => url.searchParams.get('name') === 'docs/flaky/c', route => route.abort(), { times: 1 });
        await choose('Upload folder', writeTree('flaky', files));
        await page.getByRole('heading', { name: 'Uploaded 4 files' }).waitFor();
        await page.getByText('docs/flaky/c: the connection was lost').waitFor();
        await button(page, 'Retry').click();
        await uploadsEndWith('Uploaded 5 files');
        assert.equal(`${await stored('docs/flaky/c')}`, 'c');
    });

    test('a cancelled upload starts no further file', async () => {
        await page.route('**/api/content?*', () => {});
        await choose('Upload folder', writeTree('stuck', files));
        await page.getByRole('progressbar', { name: 'Upload progress' }).waitFor();
        await button(page, 'Cancel').click();
        await uploadsEndWith('Cancelled after 0 files');
        await page.unrouteAll();
        assert.deepEqual(await names('docs/stuck/'), []);
    });
}

function removalTests() {
    test('a removal is undone', async () => {
        await swarm.put('docs/precious', 'only copy');
        await visit(page, 'files?path=docs/');
        await button(page, 'Remove precious').click();
        await confirm('Remove');
        await row(page, 'precious').waitFor({ state: 'detached' });
        assert.deepEqual(await names('docs/precious'), []);
        await button(page, 'Undo').click();
        await row(page, 'precious').waitFor();
        assert.equal(`${await stored('docs/precious')}`, 'only copy');
    });

    test('undoing a removal keeps a newer file of that name', async () => {
        await swarm.put('docs/reused', 'older');
        await visit(page, 'files?path=docs/');
        await button(page, 'Remove reused').click();
        await confirm('Remove');
        await row(page, 'reused').waitFor({ state: 'detached' });
        await swarm.put('docs/reused', 'newer');
        await button(page, 'Undo').click();
        await button(page.locator('.toast', { hasText: 'The name reused is in use again' }), 'Dismiss').click();
        assert.equal(`${await stored('docs/reused')}`, 'newer');
    });

    test('a folder is removed without its neighbour, and restored', async () => {
        await swarm.put('docs/project.txt', 'neighbour');
        const all = await names('docs/project');
        await visit(page, 'files?path=docs/');
        await button(page, 'Remove project/').click();
        await confirm('Remove all');
        assert.deepEqual(await names('docs/project'), ['docs/project.txt']);
        await visit(page, 'files?path=docs/project/&removed=1');
        await button(page, 'Restore all').click();
        await confirm('Restore all');
        assert.deepEqual(await names('docs/project'), all);
    });

    test('a bad bucket setting shows its error, and a good one is saved', async () => {
        await visit(page, 'files');
        await button(page, 'Settings docs').click();
        await dialog(page).locator('[name=size]').fill('plenty');
        await button(page, 'Save').click();
        await dialog(page).locator('.failure', { hasText: 'size' }).waitFor();
        await dialog(page).locator('[name=size]').fill(' 2 GB ');
        await confirm('Save');
        assert.equal((await swarm.json(['bucket', 'stat', 'docs'])).size_max, 2e9);
    });
}

function markupTests() {
    test('a file name and a metadata value', async () => {
        const name = MARKUP.replace('/', '');
        await swarm.put(`docs/${name}`, 'x', '--meta', `note=${MARKUP}`);
        await swarm.put('docs/photo\u202egnp.exe', 'x');
        await visit(page, 'files?path=docs/');
        await showsAsText(page, 'photo\\u202egnp.exe');
        await button(page, name).click();
        await showsAsText(dialog(page).locator('dd'), MARKUP);
    });

    test('a node name', async () => {
        await swarm.shoal(['set', 'beta', `name=${SHORT_MARKUP}`]);
        for (const address of ['overview', 'nodes']) {
            await visit(page, address);
            await showsAsText(page.locator('.shares, tbody'), SHORT_MARKUP);
        }
        await swarm.shoal(['set', '2', 'name=beta']);
    });

    test('a key and its value', async () => {
        await swarm.shoal(['kv', 'put', 'app/settings', SHORT_MARKUP, MARKUP]);
        await visit(page, 'coordination');
        await page.getByRole('link', { name: 'app/settings' }).click();
        await showsAsText(row(page, SHORT_MARKUP), MARKUP);
    });

    test('a job log', { skip: !CAN_RUN_AGENTS && 'an agent needs root' }, async () => {
        await swarm.startAgent('north');
        await swarm.shoal(['run', '--detach', '--name', 'hello', '--', 'echo', MARKUP]);
        await visit(page, 'jobs');
        await row(page, 'north').waitFor();
        await page.getByRole('link', { name: 'hello' }).click();
        await row(page, 'exit status 0').waitFor();
        await showsAsText(page.locator('.log'), MARKUP);
        assert.equal(await page.locator('.log').textContent(), `${MARKUP}\n`);
        await swarm.stop('north');
    });

    test('a stored SVG file is previewed, and its script does not run', async () => {
        await swarm.put('docs/a.svg',
            '<svg xmlns="http://www.w3.org/2000/svg" width="70" height="9"><script>alert(3)</script></svg>');
        await visit(page, 'files?path=docs/');
        await button(page, 'a.svg').click();
        await waitFor('the preview', () => page.locator('.preview').evaluate(image => image.naturalWidth === 70));
    });
}

function coordinationTests() {
    test('locks show holders and waiters, queues their depth, and services their check', async () => {
        swarm.spawn('holder', ['lock', 'nightly', '--', 'sleep', '600']);
        swarm.spawn('waiter', ['lock', 'nightly', '--', 'sleep', '600']);
        swarm.spawn('service', ['service', 'register', 'shop', '127.0.0.1:1', '--foreground', '--check', 'exit 7']);
        await swarm.shoal(['queue', 'push', 'resize', 'one']);
        await swarm.shoal(['queue', 'push', 'resize', 'two']);
        await visit(page, 'coordination?view=queues');
        assert.equal(await row(page, 'resize').locator('[data-title=Waiting]').innerText(), '2');
        await visit(page, 'coordination?view=locks');
        await row(page, 'nightly').locator('[data-title=Holders] li').waitFor();
        await row(page, 'nightly').locator('[data-title=Waiters] li').waitFor();
        await visit(page, 'coordination?view=services');
        await row(page, 'critical').locator('[data-title="Last check"]', { hasText: '7' }).waitFor();
        for (const name of ['waiter', 'holder', 'service']) {
            await swarm.stop(name);
        }
    });
}

function accessTests() {
    test('an S3 key is created and revoked', async () => {
        await visit(page, 'access');
        await button(page, 'New S3 key').click();
        await dialog(page).locator('[name=name]').fill('backups');
        await dialog(page).locator('[name=bucket]').fill('docs');
        await button(page, 'Create key').click();
        const accessKey = await secret('Access key');
        assert.deepEqual((await swarm.json(['key', 'ls'])).map(key => key.access_key), [accessKey]);
        await confirm('Close');
        await button(page, 'Revoke backups').click();
        await confirm('Revoke');
        assert.deepEqual(await swarm.json(['key', 'ls']), []);
    });

    test('a read-only login has no control that changes anything, and ends when it is revoked', async () => {
        await button(page, 'New client').click();
        await dialog(page).locator('[name=name]').fill('viewer');
        await button(page, 'Create ticket').click();
        await swarm.shoal(['login', '--as', 'viewer', await secret('Ticket')]);
        await confirm('Close');
        await swarm.shoal(['rm', 'docs/project.txt']);

        const viewer = await logIn(browser, await swarm.loginLink('viewer'));
        const labels = new Set();
        const collect = async () => (await viewer.locator('button:not(.link, .shares *)').allInnerTexts())
            .forEach(label => labels.add(label));
        for (const address of [...PAGES, 'files?path=docs/']) {
            await visit(viewer, address);
            await collect();
        }
        await button(viewer, 'notes.txt').click();
        await dialog(viewer).getByText('Versions').waitFor();
        await collect();
        assert.deepEqual([...labels].sort(), ['Close', 'Log out', 'Refresh', 'Settings']);
        assert.equal(await viewer.getByRole('link', { name: 'Access' }).count(), 0);

        await visit(viewer, 'overview');
        await button(page, 'Revoke viewer').click();
        await confirm('Revoke');
        await viewer.getByText('You are logged out').waitFor();
        assert.deepEqual(viewer.problems, []);
        await viewer.context().close();
    });

    test('a login with a prefix starts at its files, and can upload only there', async () => {
        await swarm.addClient('limited', '--prefix', 'docs/project/');
        const limited = await logIn(browser, await swarm.loginLink('limited'));
        await limited.getByRole('link', { name: 'docs' }).click();
        await row(limited, 'project').waitFor();
        assert.equal(await button(limited, 'Upload files').count(), 0);
        await limited.getByRole('link', { name: 'project' }).click();
        await button(limited, 'Upload files').waitFor();
        await limited.context().close();
    });
}

function layoutTests() {
    test('no page is wider than a phone', async () => {
        await page.setViewportSize(NARROW);
        for (const address of [...PAGES, 'access']) {
            await visit(page, address);
            assert.equal(await overflowPx(page), 0, address);
        }
        await page.setViewportSize(WIDE);
    });

    test('the overview names all of 60 nodes within one screen', async () => {
        await pretendLargeSwarm(page);
        await visit(page, 'overview');
        assert.equal(await page.locator('.shares button').count(), NODES);
        const { y, height } = await page.locator('.ring').boundingBox();
        assert.ok(y + height <= WIDE.height);
        await page.unrouteAll({ behavior: 'wait' });
    });

    test('the keyboard opens and closes a dialog, and updates keep the focus', async () => {
        await visit(page, 'nodes');
        await button(page, 'beta').focus();
        await page.keyboard.press('Enter');
        await dialog(page).waitFor();
        await page.keyboard.press('Escape');
        await page.waitForResponse('**/api/nodes');
        await page.waitForResponse('**/api/nodes');
        assert.equal(await page.evaluate(() => document.activeElement.textContent), 'beta');
    });

    test('a hidden tab stops polling, and resumes when it is shown', async () => {
        const tab = await logIn(browser, await swarm.loginLink());
        await tab.clock.install();
        await visit(tab, 'coordination?view=queues');
        const requestsWhile = hidden => tab.evaluate(async hidden => {
            window.requests = 0;
            window.realFetch ??= window.fetch;
            window.fetch = (...args) => (window.requests++, window.realFetch(...args));
            Object.defineProperty(document, 'hidden', { value: hidden, configurable: true });
            document.dispatchEvent(new Event('visibilitychange'));
        }, hidden).then(() => tab.clock.runFor(60_000)).then(() => tab.evaluate(() => window.requests));
        assert.equal(await requestsWhile(true), 0);
        assert.ok(await requestsWhile(false) > 0);
        await tab.context().close();
    });
}

function membershipTests() {
    test('a killed node changes the verdict and the ring, and its return restores them', async () => {
        await visit(page, 'overview');
        await verdictIs(page, 'Healthy');
        await swarm.stop('gamma', 'SIGKILL');
        await verdictIs(page, 'Degraded');
        await ringShows(`0 healthy, ${ARCS} under-replicated`);
        await page.locator('.verdict li', { hasText: 'unreachable' }).first().waitFor();
        await page.getByRole('button', { name: 'gamma: unreachable' }).waitFor();
        await swarm.startNode('gamma');
        await verdictIs(page, 'Healthy');
        await ringShows(`${ARCS} healthy`);
    });

    test('an invited machine joins and fills', async () => {
        await visit(page, 'nodes');
        await button(page, 'Invite a machine').click();
        await button(page, 'Create ticket').click();
        const ticket = await secret('Ticket');
        assert.ok((await secret('Command')).includes(ticket));
        await confirm('Close');
        await swarm.startNode('delta', ticket);
        await row(page, 'delta').locator('[data-title=Replicas]', { hasText: /^[1-9]/ }).waitFor();
        await swarm.awaitHealthy();
        await visit(page, 'overview');
        await page.getByRole('button', { name: /^delta: up, [1-9]/ }).waitFor();
        await ringShows(`${ARCS} healthy`);
    });

    test('maintenance starts only after its dry run is confirmed', async () => {
        await visit(page, 'nodes');
        await manage('delta', 'Maintain');
        assert.equal((await member('delta')).maintenance_ms, null);
        await confirm('Maintain');
        await row(page, 'delta').getByText('maintenance').waitFor();
        await manage('delta', 'End maintenance');
        await confirm('End maintenance');
        await row(page, 'delta').getByText('up', { exact: true }).waitFor();
    });

    test('a running node cannot be removed without force, but can be drained', async () => {
        await manage('delta', 'Remove');
        assert.ok(await button(dialog(page), 'Remove').isDisabled());
        await confirm('Cancel');
        await manage('delta', 'Drain');
        assert.equal((await member('delta')).state, 'up');
        await confirm('Drain');
        await row(page, 'delta').waitFor({ state: 'detached' });
    });

    test('the overview reports stale data while its node is down, and recovers', async () => {
        await visit(page, 'overview');
        await verdictIs(page, 'Healthy');
        await swarm.stop('alpha', 'SIGKILL');
        await page.getByText('Stale data').waitFor();
        await verdictIs(page, 'Unknown');
        await swarm.startNode('alpha');
        await verdictIs(page, 'Healthy');
        assert.ok(await page.locator('#stale').isHidden());
    });

    test('the overview reports stale data while the dashboard is down, and then asks for a new login', async () => {
        await swarm.stop('web', 'SIGKILL');
        await page.locator('#stale', { hasText: 'does not respond' }).waitFor();
        await verdictIs(page, 'Unknown');
        await swarm.startDashboard();
        await page.getByText('You are logged out').waitFor();
    });
}

describe('the dashboard', () => {
    before(async () => {
        await swarm.open(['--arcs', `${ARCS}`]);
        await swarm.startDashboard();
        browser = await launchBrowser();
        page = await logIn(browser, await swarm.loginLink());
    });
    after(async () => {
        await browser?.close();
        await swarm.close();
    });
    suite('login', loginTests);
    suite('transfers', transferTests);
    suite('interrupted uploads', interruptionTests);
    suite('removal and settings', removalTests);
    suite('markup stays text', markupTests);
    suite('coordination', coordinationTests);
    suite('access', accessTests);
    suite('layout', layoutTests);
    suite('membership', membershipTests);
});
