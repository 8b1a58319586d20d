/** The dashboard's pages as a user sees them, against a real swarm of three nodes. The tests run in order. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { after, afterEach, before, describe, test } from 'node:test';

import { endOfLoginTests, offerTests, presentStateTests, rightsTests, shareStateTests } from './access_tests.js';
import {
    NARROW, WIDE, accessibilityFaults, button, dialog, fetchAsStranger, logIn, openPage, overflowPx, row, verdictIs,
    visit,
} from './browser.js';
import {
    changeKeyRights, confirmLastingChanges, createPublicBucket, findNoControlsAsWriter, removeBucket,
} from './bucket_steps.js';
import {
    ARCS, MARKUP, NEEDS_AGENT, PAGES, SHORT_MARKUP, actOnSelection, browser, choose, closeFixture, confirm, downloaded,
    loginShows, manage, member, names, openFixture, page, secret, select, shownNames, showsAsText, stored, submitLogin,
    swarm, uploadsEndWith, writeTree,
} from './fixture.js';
import { NODES, pretendLargeSwarm } from './large_swarm.js';
import { pdfFile, videoFile, wavFile } from './media.js';
import { jobProblemTests, keyboardTests, outageTests, syncTests, wordingTests } from './problem_tests.js';
import { erasureTests, lossTests, nameTests } from './recovery_tests.js';
import { waitFor } from './swarm.js';

function ringShows(summary) {
    return page.getByRole('img', { name: `${ARCS} arcs: ${summary}` }).waitFor();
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
        await loginShows(second);
        assert.equal((await second.goto(link)).status(), 401);
        await second.goto(swarm.url);
        await loginShows(second);
        assert.deepEqual(await accessibilityFaults(second), []);
        await second.context().close();
    });

    test('below a base path, a phone logs in with an S3 key, and then with credentials', async () => {
        await swarm.put('album/a.txt', 'a');
        await swarm.put('private/a.txt', 'a');
        const key = await swarm.json(['key', 'new', 'phone']);
        await swarm.shoal(['key', 'allow', 'phone', 'album', '--read']);
        const phone = await openPage(browser, await swarm.startDashboardBelow('/tools/shoal'), { viewport: NARROW });
        phone.on('request', request => request.url().includes('/tools/shoal/') || phone.problems.push(request.url()));
        await submitLogin(phone, 'With an S3 key', { 'Access key': key.access_key, 'Secret key': 'wrong' });
        await phone.getByText('the secret key is wrong').waitFor();
        await submitLogin(phone, 'With an S3 key', { 'Secret key': key.secret_key });
        await phone.getByRole('link', { name: 'album' }).waitFor();
        assert.deepEqual(await phone.locator('#navigation a, tbody a').allInnerTexts(), ['Files', 'album']);
        await button(phone, 'Log out').click();

        const credentials = await swarm.shoal(['login', '--print', await swarm.shoal(['invite', '--client'])]);
        await submitLogin(phone, 'As a client', { Credentials: credentials });
        await phone.locator('canvas[width]').first().waitFor();
        assert.deepEqual(phone.problems, []);
        await phone.context().close();
        await swarm.stop('below');
        await swarm.shoal(['key', 'rm', 'phone']);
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
        await page.getByRole('link', { name: 'project', exact: true }).click();
        const download = await downloaded(page.getByLabel('Download big'));
        assert.equal(download.name, 'big.bin');
        assert.ok(fs.readFileSync(download.path).equals(tree['big.bin']));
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
        await button(page, 'Refresh').focus();
        for (const key of ['Tab', 'Tab', 'Tab', 'Enter']) {
            await page.keyboard.press(key);
        }
        await page.waitForURL(/page=2/);
        await page.reload();
        await row(page, '1129.txt').waitFor();
        assert.equal(await row(page, '.txt').count(), 30);
        await page.getByLabel('Name starts with').fill('105');
        await page.waitForURL(/search=105$/);
        await page.reload();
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
        assert.equal((await swarm.json(['stat', 'docs/notes.txt'])).meta['content-type'], 'text/plain');
        await button(page, 'notes.txt').click();
        await button(dialog(page), 'Restore').click();
        await waitFor('the first version', async () => `${await stored('docs/notes.txt')}` === 'first');
    });
}

function shareTests() {
    test('a share link works without a login, warns of a loopback address, and ends when it is revoked', async () => {
        await visit(page, 'files?path=docs/project/sub/');
        await button(page, 'ä b+c%20#?&.txt').click();
        await button(page, 'Share').click();
        await button(page, 'Create link').click();
        const link = await secret('Link');
        assert.equal((await fetchAsStranger(link)).text, 'odd name');
        await dialog(page).getByText('127.0.0.1 is a loopback address').waitFor();
        await visit(page, 'files?shares=1');
        await page.getByRole('button', { name: 'Revoke docs/project/sub/' }).click();
        await confirm('Revoke');
        await page.getByText('There are no share links').waitFor();
        assert.equal((await fetchAsStranger(link)).status, 401);
    });
}

function orderTests() {
    test('folders come first, and the order is in the address', async () => {
        const tree = writeTree('work', { a10: '1', a9: '333', b: '22', 'z/f': 'f' });
        await swarm.shoal(['put', '-r', tree, 'work/d/']);
        await visit(page, 'files?path=work/d/');
        assert.deepEqual(await shownNames(), ['z', 'a9', 'a10', 'b']);
        await button(page, 'Size').click();
        await button(page, 'Size').click();
        await page.reload();
        await row(page, 'a9').waitFor();
        assert.deepEqual(await shownNames(), ['z', 'a9', 'b', 'a10']);
    });

    test('a file shows its own modification time', async () => {
        const photo = path.join(writeTree('dated', { july: 'x' }), 'july');
        const taken = new Date(2025, 6, 15, 12);
        fs.utimesSync(photo, taken, taken);
        await swarm.shoal(['put', photo, 'work/dated/july']);
        await visit(page, 'files?path=work/dated/');
        await row(page, 'july').getByText('2025-07-15').waitFor();
        await swarm.shoal(['rm', '--now', 'work/dated/july']);
    });

    test('a missing bucket is reported', async () => {
        await visit(page, 'files?path=wrok/d/');
        await page.getByText('There is no bucket named “wrok”').waitFor();
        assert.equal(await button(page, 'Upload files').count(), 0);
    });

    test('a folder and a selection are downloaded as zip files', async () => {
        const listed = file => execFileSync('python3', ['-m', 'zipfile', '-l', file]).toString()
            .match(/^\S+/gm).slice(1);
        await visit(page, 'files?path=work/');
        const folder = await downloaded(page.getByLabel('Download d/'));
        assert.deepEqual([folder.name, ...listed(folder.path)], ['d.zip', 'a10', 'a9', 'b', 'z/', 'z/f']);
        await visit(page, 'files?path=work/d/');
        await select('z/', 'b');
        assert.deepEqual(listed((await downloaded(page.getByText('Download zip'))).path), ['z/', 'z/f', 'b']);
    });

    test('a refused zip file is reported', async () => {
        await swarm.shoal(['put', swarm.path('work', 'b'), 'work/gone/b']);
        await visit(page, 'files?path=work/');
        await page.getByLabel('Download gone/').waitFor();
        await swarm.shoal(['rm', '--now', 'work/gone/b']);
        await page.getByLabel('Download gone/').click();
        await button(page.locator('.toast', { hasText: 'There are no such files' }), 'Dismiss').click();
    });

    test('public files are marked, and a public access block turns sharing off', async () => {
        const statement = { Effect: 'Allow', Principal: '*', Action: 's3:GetObject', Resource: '*' };
        const set = (name, value) => swarm.shoal(['kv', 'put', 's3-system/config', `bucket/site/0/${name}`, value]);
        const root = 'PublicAccessBlockConfiguration';
        await swarm.shoal(['put', swarm.path('work', 'b'), 'site/page']);
        await set('policy', JSON.stringify({ Statement: [statement] }));
        await set('public-access', `<${root}><BlockPublicPolicy>true</BlockPublicPolicy></${root}>`);
        await visit(page, 'files');
        await row(page, 'site').getByText('public').waitFor();
        await visit(page, 'files?path=site/');
        await button(page, 'page').click();
        await dialog(page).getByText('Anyone who reaches an S3 gateway').waitFor();
        assert.equal(await button(dialog(page), 'Share').count(), 0);
        await confirm('Close');
    });
}

function moveTests() {
    const files = async prefix => (await names(prefix)).filter(name => !name.endsWith('/'));

    test('a selection is copied and moved, and replaces no file', async () => {
        await visit(page, 'files?path=work/d/');
        await select('z/', 'b');
        await actOnSelection('Copy', 'work/copy');
        assert.deepEqual(await files('work/copy/'), ['work/copy/b', 'work/copy/z/f']);
        for (const [to, failure] of [['work/d/z/inside/', 'must not lie inside'], ['work/copy/', 'is in use']]) {
            await button(page, 'Move').click();
            await dialog(page).getByRole('textbox').fill(to);
            await button(dialog(page), 'Move').click();
            await dialog(page).locator('.failure', { hasText: failure }).waitFor();
            await confirm('Cancel');
        }
        await swarm.shoal(['bucket', 'create', 'other']);
        await actOnSelection('Move', 's3://other/');
        await row(page, 'z').waitFor({ state: 'detached' });
        assert.deepEqual(await files('other/'), ['other/b', 'other/z/f']);
    });

    test('a move into a selected folder moves each file once', async () => {
        await swarm.shoal(['put', '-r', writeTree('nest', { 'x/x/z': '1', 'x/y/f': '2', 'y/g': '3' }), 'nest/x/']);
        await visit(page, 'files?path=nest/x/');
        await select('x/', 'y/');
        const recursive = url => url.searchParams.has('recursive');
        await page.route(recursive, route => route.continue({
            url: route.request().url().replace(/limit=\d+/, 'limit=1'),
        }));
        await actOnSelection('Move', 'nest/');
        await page.unroute(recursive);
        assert.deepEqual(await files('nest/'), ['nest/x/x/z', 'nest/x/y/f', 'nest/y/g']);
    });

    test('a file and a folder are renamed, also in a file system', async () => {
        await swarm.shoal(['bucket', 'create', 'tree', 'layout=fs']);
        await swarm.shoal(['cp', '-r', 'other/', 'tree/']);
        for (const bucket of ['other', 'tree']) {
            await visit(page, `files?path=${bucket}/`);
            for (const [from, to] of [['b', 'c'], ['z/', 'y']]) {
                await select(from);
                await actOnSelection('Rename', to);
                await page.getByText('2 items').waitFor();
            }
            assert.deepEqual(await shownNames(), ['y', 'c']);
            assert.deepEqual(await files(`${bucket}/`), [`${bucket}/c`, `${bucket}/y/f`]);
        }
    });
}

function previewTests() {
    async function open(name, content) {
        await swarm.put(`media/${name}`, content);
        await visit(page, 'files?path=media/');
        await button(page, name).click();
        return page.locator('.preview');
    }

    test('text is shown as text', async () => {
        assert.equal(await (await open('page.html', MARKUP)).textContent(), MARKUP);
        await showsAsText(dialog(page), MARKUP);
        assert.deepEqual(await accessibilityFaults(page), []);
    });

    test('audio can be sought, and video plays', async () => {
        const audio = await open('long.wav', wavFile(600));
        await waitFor('the duration', () => audio.evaluate(element => element.duration === 600));
        await audio.evaluate(element => Object.assign(element, { currentTime: 590 }).seeking);
        await waitFor('the seek', () => audio.evaluate(element => !element.seeking && element.currentTime === 590));
        const video = await open('clip.webm', await videoFile(page));
        await waitFor('the picture', () => video.evaluate(element => element.videoWidth === 320));
    });

    test('a PDF file is shown by the viewer of the browser, which has its own origin', async () => {
        const frame = await open('report.pdf', await pdfFile(browser));
        await waitFor('the viewer', () => page.frames().some(other => other.url().startsWith('chrome-extension:')));
        assert.equal(await frame.evaluate(element => element.contentDocument?.body.innerText ?? ''), '');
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
    test('a removal leaves the focus in the list, and is undone', async () => {
        await swarm.put('docs/precious', 'only copy');
        await visit(page, 'files?path=docs/');
        await button(page, 'Remove precious').click();
        await confirm('Remove');
        await row(page, 'precious').waitFor({ state: 'detached' });
        assert.deepEqual(await names('docs/precious'), []);
        assert.equal(await page.evaluate(() => document.activeElement.ariaLabel), 'Remove notes.txt');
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
        await button(page.locator('.toast', { hasText: 'reused: the name is in use again' }), 'Dismiss').click();
        assert.equal(`${await stored('docs/reused')}`, 'newer');
    });

    test('undo restores the last removal after a reload, and nothing that was removed or moved earlier', async () => {
        for (const name of ['docs/project.txt', 'docs/project/deleted', 'docs/project/moved', 'docs/single']) {
            await swarm.put(name, 'x');
        }
        await swarm.shoal(['rm', 'docs/project/deleted']);
        await swarm.shoal(['mv', 'docs/project/moved', 'docs/moved']);
        const all = await names('docs/');
        await visit(page, 'files?path=docs/');
        await select('project/', 'single');
        await button(page, 'Remove').click();
        await confirm('Remove');
        assert.deepEqual(await names('docs/project'), ['docs/project.txt']);
        await page.reload();
        await button(page, 'Undo last removal (4 files)').click();
        await page.getByText('Restored 4 files').waitFor();
        assert.deepEqual(await names('docs/'), all);

        await visit(page, 'files?path=docs/project/&removed=1');
        await select('deleted');
        await button(page, 'Restore').click();
        await row(page, 'deleted').waitFor({ state: 'detached' });
        assert.deepEqual(await shownNames(), ['moved']);
    });

    test('no undo is offered where nothing is kept', async () => {
        await swarm.shoal(['bucket', 'create', 'scratch', 'versions=0']);
        await swarm.put('scratch/f', 'x');
        await visit(page, 'files?path=scratch/');
        await button(page, 'Remove f').click();
        await dialog(page).getByText('cannot be undone').waitFor();
        await confirm('Remove');
        await page.getByText('Nothing was kept').waitFor();
        assert.equal(await page.getByRole('button', { name: 'Undo' }).count(), 0);
    });
}

function settingsTests() {
    test('a removal has the automatic retention, which an admin can leave and choose again', async () => {
        const retention = async () => {
            const { automatic, versions, keep_seconds: seconds } = await swarm.json(['bucket', 'stat', 'kept']);
            return automatic || [versions, seconds];
        };
        await swarm.put('kept/other', 'x');
        await swarm.put('kept/f', 'first');
        await swarm.put('kept/f', 'second');
        await visit(page, 'files?path=kept/');
        await button(page, 'Remove f').click();
        await dialog(page).getByText('days at present').waitFor();
        await confirm('Remove');
        assert.equal((await swarm.json(['ls', '--versions', 'kept/f'])).length, 2);

        await visit(page, 'files');
        await button(page, 'Settings kept').click();
        await dialog(page).locator('[name=versions]').fill('1');
        await dialog(page).locator('[name=keep]').fill('1');
        await dialog(page).locator('[name=keep-unit]').selectOption('hours');
        await button(page, 'Save').click();
        await confirm('Change');
        assert.deepEqual(await retention(), [1, 3600]);

        await visit(page, 'files');
        await button(page, 'Settings kept').click();
        await dialog(page).locator('[name=retention]').selectOption('automatic');
        await button(page, 'Save').click();
        await confirm('Change');
        assert.equal(await retention(), true);
    });

    test('a bad bucket setting shows its error, and a good one is saved', async () => {
        await swarm.put('limited/file', 'text');
        await visit(page, 'files');
        await button(page, 'Settings limited').click();
        await dialog(page).locator('[name=size]').fill('0.5');
        await dialog(page).locator('[name=size-unit]').selectOption('bytes');
        await button(page, 'Save').click();
        await dialog(page).locator('.failure', { hasText: 'size' }).waitFor();
        await dialog(page).locator('[name=size-unit]').selectOption('GB');
        await confirm('Save');
        assert.equal((await swarm.json(['bucket', 'stat', 'limited'])).size_max, 5e8);
    });

    for (const viewport of [WIDE, NARROW]) {
        test(`at ${viewport.width} pixels, an admin manages a public bucket with expiry, and a key`, async () => {
            const [name, full] = [`downloads-${viewport.width}`, `archive-${viewport.width}`];
            const admin = await logIn(browser, await swarm.loginLink(), { viewport });
            await createPublicBucket(swarm, admin, name);
            await confirmLastingChanges(swarm, admin, name, full);
            await changeKeyRights(swarm, admin, name, full);
            await findNoControlsAsWriter(swarm, browser, name, viewport);
            await removeBucket(swarm, admin, name);
            assert.deepEqual(admin.problems, []);
            await admin.context().close();
        });
    }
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

    test('a job log', NEEDS_AGENT, async () => {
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
    test('the machines of a sync show their problems, and their names stay text', async () => {
        const summary = { format: 1, machine: MARKUP, directory: MARKUP, problems: { hold: { count: 5 } } };
        await swarm.shoal(['kv', 'put', 'docs/.shoal-sync', SHORT_MARKUP, JSON.stringify(summary)]);
        await visit(page, 'sync');
        await row(page, MARKUP).locator('[data-title=State]', { hasText: '5 deletions are held back' }).waitFor();
    });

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

function actionTests() {
    test('a key is created, edited and removed', async () => {
        const value = () => swarm.shoal(['kv', 'get', 'app/settings', 'colour']).catch(() => null);
        await visit(page, 'coordination?space=app/settings');
        await button(page, 'New key').click();
        await dialog(page).getByLabel('Key').fill('colour');
        await dialog(page).getByLabel('Value').fill('blue');
        await confirm('Save');
        await button(page, 'Edit colour').click();
        assert.equal(await dialog(page).getByLabel('Value').inputValue(), 'blue');
        await dialog(page).getByLabel('Value').fill('green');
        await confirm('Save');
        assert.equal(await value(), 'green');
        await row(page, 'green').getByText('Remove').click();
        await confirm('Remove');
        assert.equal(await value(), null);
    });

    test('a failed value of a queue is retried', async () => {
        for (const value of ['first', 'second']) {
            await swarm.shoal(['queue', 'push', 'mail', value]);
            const { receipt } = await swarm.json(['queue', 'take', 'mail', '--tries', '1']);
            await swarm.shoal(['queue', 'nack', 'mail', `${receipt}`, '--retry-delay', '0s']);
        }
        await swarm.shoal(['queue', 'take', 'mail', '--tries', '1']).catch(() => {});
        await visit(page, 'coordination?view=queues');
        await page.getByRole('link', { name: '2 failed' }).click();
        await button(row(page, 'first'), 'Retry').click();
        await row(page, 'first').waitFor({ state: 'detached' });
        assert.equal(await swarm.shoal(['queue', 'pop', 'mail']), 'first');
    });

    test('a schedule is run now, and a service is restarted and stopped', NEEDS_AGENT, async () => {
        const act = async label => {
            await button(page, label).click();
            await confirm(label);
        };
        const instance = async () => (await swarm.json(['job', 'show', 'daemon'])).tasks
            .find(task => task.state === 'running')?.token;
        await swarm.startAgent('north');
        await swarm.shoal(['job', 'add', 'yearly', '--cron', '@yearly', '--', 'true']);
        await swarm.shoal(['job', 'add', 'daemon', '--', 'sleep', '600']);
        await visit(page, 'jobs?job=yearly');
        await act('Run now');
        await row(page, 'exit status 0').waitFor();
        await visit(page, 'jobs?job=daemon');
        const before = await waitFor('an instance', instance);
        await act('Restart');
        await waitFor('another instance', async () => (await instance() ?? before) !== before);
        await act('Stop');
        await page.locator('.facts .badge', { hasText: 'stopped' }).waitFor();
        await swarm.stop('north');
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
        await viewer.getByLabel('Select notes.txt').check();
        await button(viewer, 'notes.txt').click();
        await dialog(viewer).getByText('Versions').waitFor();
        await collect();
        assert.deepEqual([...labels].sort(), ['Close', 'Log out', 'Refresh', 'Settings']);
        assert.equal(await viewer.getByRole('link', { name: 'Access' }).count(), 0);

        await visit(viewer, 'overview');
        await button(page, 'Revoke viewer').click();
        await confirm('Revoke');
        await loginShows(viewer);
        assert.deepEqual(viewer.problems, []);
        await viewer.context().close();
    });

    test('a login with a prefix starts at its files, uploads only there, and follows a change of rights', async () => {
        await swarm.addClient('limited', '--prefix', 'docs/project/');
        const limited = await logIn(browser, await swarm.loginLink('limited'));
        await limited.getByRole('link', { name: 'docs' }).click();
        await row(limited, 'project').waitFor();
        assert.equal(await button(limited, 'Upload files').count(), 0);
        await limited.getByRole('link', { name: 'project', exact: true }).click();
        await button(limited, 'Upload files').waitFor();

        await visit(page, 'access');
        await row(page, 'limited').locator('[data-title="Last connected"]', { hasText: ':' }).waitFor();
        await button(page, 'Edit limited').click();
        await dialog(page).locator('[name=access]').selectOption('read');
        await dialog(page).locator('[name=write_prefixes]').fill('docs/project/sub/');
        await confirm('Save');
        await waitFor('the new rights', () => limited.evaluate(() =>
            fetch('api/session').then(response => response.json()).then(({ access }) => access === 'read')));
        await limited.reload();
        await button(limited, 'Remove sub/').waitFor();
        assert.equal(await limited.getByRole('button', { name: /^(Upload|Remove big)/ }).count(), 0);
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

    test('axe-core reports nothing on any page, in either scheme', async () => {
        for (const address of [...PAGES, 'access']) {
            await visit(page, address);
            for (const colorScheme of ['dark', 'light']) {
                await page.emulateMedia({ colorScheme });
                assert.deepEqual(await accessibilityFaults(page), [], `${address} ${colorScheme}`);
            }
        }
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

    test('a hidden tab stops updating its page, and resumes when it is shown', async () => {
        const tab = await logIn(browser, await swarm.loginLink());
        await tab.clock.install();
        await visit(tab, 'coordination?view=queues');
        const requestsWhile = hidden => tab.evaluate(async hidden => {
            window.requests = 0;
            window.realFetch ??= window.fetch;
            window.fetch = (...args) => (window.requests += args[0].includes('queues'), window.realFetch(...args));
            Object.defineProperty(document, 'hidden', { value: hidden, configurable: true });
            document.dispatchEvent(new Event('visibilitychange'));
        }, hidden).then(() => tab.clock.runFor(60_000)).then(() => tab.evaluate(() => window.requests));
        assert.equal(await requestsWhile(true), 0);
        assert.ok(await requestsWhile(false) > 0);
        await tab.context().close();
    });
}

function healthTests() {
    test('a killed node changes the verdict and the ring, and its return restores them', async () => {
        await visit(page, 'overview');
        await verdictIs(page, 'Healthy');
        await swarm.stop('gamma', 'SIGKILL');
        await verdictIs(page, 'Degraded');
        await ringShows(`0 healthy, ${ARCS} under-replicated`);
        await page.locator('.verdict li', { hasText: 'unreachable' }).first().waitFor();
        await page.locator('.verdict .tolerance', { hasText: 'cannot lose' }).waitFor();
        await page.getByRole('button', { name: 'gamma unreachable' }).waitFor();
        await page.getByText('Waiting for gamma to return').waitFor();
        assert.deepEqual(await accessibilityFaults(page), []);
        await visit(page, 'files');
        await page.locator('#health', { hasText: 'Degraded' }).waitFor();
        assert.equal(await page.title(), 'Degraded · Files · Shoal');
        await visit(page, 'overview');
        await swarm.startNode('gamma');
        await verdictIs(page, 'Healthy');
        await ringShows(`${ARCS} healthy`);
    });

    test('a host that is only a hash is named after its first node', async () => {
        await page.route('**/api/nodes', async route => {
            const json = await (await route.fetch()).json();
            json.status.members.slice(1).forEach(member => Object.assign(member, { host: '0123456789abcdef' }));
            await route.fulfill({ json });
        });
        await visit(page, 'nodes');
        const hosts = await page.locator('[data-title=Host] .clip').allInnerTexts();
        assert.deepEqual(hosts.sort(), ['alpha-host', 'host of beta', 'host of beta']);
        await page.unrouteAll({ behavior: 'wait' });
    });

    test('events are filtered, and leadership changes are shown on request', async () => {
        const events = [['leaders', 'took 3 leaderships'], ['disk', 'the disk is full'], ['scrub', 'a scrub ended']]
            .map(([kind, message], id) => ({ id, time_ms: id, node: 1, level: 'info', kind, message }));
        const shown = () => page.locator('.events li > :last-child').allInnerTexts();
        await page.route('**/api/events*', route =>
            route.fulfill({ json: { events: route.request().url().includes('after') ? [] : events } }));
        await visit(page, 'overview');
        assert.deepEqual(await shown(), ['a scrub ended', 'the disk is full']);
        await page.getByLabel('Leadership changes').check();
        await page.getByLabel('Filter events').fill('LEADER');
        await waitFor('one event', async () => (await shown()).join() === 'took 3 leaderships');
        await page.unrouteAll({ behavior: 'wait' });
    });
}

function membershipTests() {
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
        await page.getByRole('button', { name: /delta [1-9]/ }).waitFor();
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

    test('the overview reports stale data while the dashboard is down, and the login outlasts that', async () => {
        await swarm.stop('web', 'SIGKILL');
        await page.locator('#stale', { hasText: 'does not respond' }).waitFor();
        await verdictIs(page, 'Unknown');
        await swarm.startDashboard();
        await verdictIs(page, 'Healthy');
    });
}

function nodeLossTests() {
    test('an upload outlasts the death of a node, which stays down for the following suites', async () => {
        const files = Object.fromEntries(Array.from({ length: 12 }, (_, n) => [`${n}`, randomBytes(500_000)]));
        await swarm.shoal(['bucket', 'create', 'outlast']);
        await visit(page, 'files?path=outlast/');
        const begun = page.waitForResponse('**/api/content?*');
        await choose('Upload folder', writeTree('outlast', files));
        await begun;
        await swarm.stop('gamma', 'SIGKILL');
        await uploadsEndWith('Uploaded 12 files');
        for (const [name, content] of Object.entries(files)) {
            assert.ok(content.equals(await stored(`outlast/outlast/${name}`)), name);
        }
    });
}

function nodeReturnTests() {
    test('the dead node returns', async () => {
        await swarm.startNode('gamma');
        await swarm.awaitHealthy();
    });
}

function suite(name, define, applies = true) {
    if (applies && new RegExp(process.env.SUITES ?? '').test(name)) {
        describe(name, () => {
            afterEach(() => assert.deepEqual(page.problems.splice(0), []));
            define();
        });
    }
}

describe('the dashboard', () => {
    const losesNode = Boolean(process.env.LOSE_NODE);
    before(openFixture);
    after(closeFixture);
    suite('login', loginTests);
    suite('loss of a node', nodeLossTests, losesNode);
    suite('transfers', transferTests);
    suite('share links', shareTests);
    suite('interrupted uploads', interruptionTests);
    suite('order and zip files', orderTests);
    suite('moves and copies', moveTests);
    suite('previews', previewTests);
    suite('removal', removalTests);
    suite('settings', settingsTests);
    suite('markup stays text', markupTests);
    suite('coordination', coordinationTests);
    suite('actions', actionTests);
    suite('access', accessTests);
    suite('end of a session', endOfLoginTests);
    suite('present state', presentStateTests);
    suite('rights', rightsTests);
    suite('dead links', shareStateTests);
    suite('offers', offerTests);
    suite('erasure', erasureTests);
    suite('losses', lossTests);
    suite('new names', nameTests);
    suite('sync', syncTests);
    suite('job problems', jobProblemTests);
    suite('wording', wordingTests);
    suite('return of a node', nodeReturnTests, losesNode);
    suite('layout', layoutTests);
    suite('keyboard', keyboardTests);
    suite('health', healthTests);
    suite('membership', membershipTests);
    suite('outages', outageTests);
});
