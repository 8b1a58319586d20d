/** A problem names its object and its remedy. */
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { test } from 'node:test';

import { WIDE, accessibilityFaults, button, dialog, logIn, overflowPx, row, verdictIs, visit } from './browser.js';
import {
    NEEDS_AGENT, PAGES, browser, choose, closePage, confirm, logInWithNewKey, loginShows, manage, names, page, refused,
    swarm, writeTree,
} from './fixture.js';
import { waitFor } from './swarm.js';

const SMALLEST = { width: 320, height: 568 };

export function syncTests() {
    const sync = directory => swarm.shoal(['sync', '--two-way', swarm.path(directory), 'home/family/']);
    const letters = ['bank', 'doctor', 'landlord', 'school', 'tax', 'vet'].map(name => `letters/${name}`);

    test('held and conflicting files are named, and the advised command works', async () => {
        writeTree('Desk', { budget: '0', ...Object.fromEntries(letters.map(name => [name, name])) });
        await sync('Desk');
        await sync('Laptop');
        writeTree('Desk', { budget: 'at home' });
        writeTree('Laptop', { budget: 'on the train' });
        await sync('Desk');
        await sync('Laptop');
        fs.rmSync(swarm.path('Laptop', 'letters'), { recursive: true });
        await assert.rejects(sync('Laptop'));

        await visit(page, 'sync');
        const laptop = row(page, 'Laptop');
        await laptop.getByRole('link', { name: 'budget.conflict-' }).waitFor();
        assert.equal(await laptop.getByRole('link', { name: 'letters' }).count(), 5);
        assert.match(await laptop.innerText(), /On \S+, in Laptop:\s+letters[^]*and \d more\s+Run shoal/);
        assert.deepEqual(await accessibilityFaults(page), []);
        const [, ...args] = (await laptop.locator('code').first().innerText()).split(' ');
        await swarm.shoal(args, { cwd: swarm.path('Laptop') });
        assert.ok(letters.every(name => fs.existsSync(swarm.path('Laptop', name))));
    });

    test('a login that may not read the folder sees none of its paths', async () => {
        await swarm.addClient('postman', '--prefix', 'home/family/letters/');
        const postman = await logIn(browser, await swarm.loginLink('postman'));
        await visit(postman, 'sync');
        await postman.getByText('No machine shares a folder').waitFor();
        await closePage(postman);
    });

    test('the row of a machine is removed, and its files stay', async () => {
        const before = await names('home/');
        await row(page, 'Desk').getByText('Remove').click();
        await confirm('Remove');
        await row(page, 'Desk').waitFor({ state: 'detached' });
        assert.deepEqual(await names('home/'), before);
    });
}

export function jobProblemTests() {
    const run = (name, ...args) => swarm.shoal(['run', '--detach', '--name', name, ...args]);
    const list = (name, items) => `${writeTree('lists', { [name]: `${items.join('\n')}\n` })}/${name}`;

    test('a service that keeps crashing is shown as failing, also while it runs', NEEDS_AGENT, async () => {
        const script = 'test "$SHOAL_TRY" -gt 2 && exec sleep 600; exit 3';
        await swarm.startAgent('south');
        await swarm.shoal(['job', 'add', 'crasher', '--', 'sh', '-c', script]);
        await swarm.shoal(['job', 'add', 'steady', '--', 'sleep', '600']);
        await waitFor('the third start', async () => (await swarm.json(['job', 'show', 'crasher'])).tasks
            .some(task => task.ready && task.attempts === 3));
        await visit(page, 'jobs');
        assert.match(await row(page, 'crasher').locator('[data-title=State]').innerText(), /^failing\s+exit status 3$/);
        await row(page, 'steady').locator('.badge', { hasText: 'running' }).waitFor();
        await page.getByLabel('Filter jobs').fill('FAILING');
        await row(page, 'steady').waitFor({ state: 'detached' });
        await page.getByRole('link', { name: 'crasher' }).click();
        await page.locator('.facts .badge', { hasText: 'failing' }).waitFor();
    });

    test('the failed items of a short and of a stored list are named, and filtered', NEEDS_AGENT, async () => {
        await swarm.put('inputs/common', 'x');
        for (const [name, padding] of [['short', ''], ['long', '-'.repeat(2000)]]) {
            const items = [`good${padding}`, `fine${padding}`, `well${padding}`, 'broken <b>'];
            await run(name, '--each', list(name, items), '--in', 'inputs/common', '--', 'test', '{}', '!=', items[3]);
            await visit(page, `jobs?job=${name}`);
            await page.locator('dt:text("Failed items") + dd', { hasText: /^broken <b>$/ }).waitFor();
            await page.getByLabel('Filter tasks').fill('broken');
            await row(page, 'Task 0').waitFor({ state: 'detached' });
            await row(page, 'Task 3').waitFor();
        }
    });

    test('a log has no escape codes, and a pending task has no log', NEEDS_AGENT, async () => {
        const script = String.raw`printf '\033[1;31mred\033[0m\033[2K\033]0;title\007\033(B\r\n1%%\r2%%\a\033[3'; `
            + 'sleep 3; printf 2mdone; exec sleep 600';
        await run('queued', '--each', list('queued', ['a', 'b']), '-j', '1', '--', 'sh', '-c', script, '{}');
        await visit(page, 'jobs?job=queued');
        await page.locator('.log', { hasText: 'done' }).waitFor();
        assert.equal(await page.locator('.log').textContent(), 'red\n1%\n2%done');
        await button(row(page, 'Task 1'), 'Log').click();
        await page.locator('.log:empty').waitFor();
        await swarm.stop('south');
    });
}

export function wordingTests() {
    test('a value keeps its lines, and a queue is a link to its values', async () => {
        await swarm.shoal(['queue', 'push', 'letters', 'Dear Anna,\n\tthank you\u202e']);
        await visit(page, 'coordination?view=queues');
        await page.getByRole('link', { name: 'letters' }).click();
        assert.equal(await row(page, 'item/').locator('code').innerText(), 'Dear Anna,\n\tthank you\\u202e');
    });

    test('the key of a held lock is removed or changed only after a warning', async () => {
        swarm.spawn('migration', ['lock', 'migration', '--', 'sleep', '600']);
        await visit(page, 'coordination?view=locks');
        await row(page, 'migration').waitFor();
        await visit(page, 'coordination?space=lock/migration');
        await row(page, 'line/').getByText('Remove').click();
        await dialog(page).getByText('while the holder may still be running').waitFor();
        await swarm.stop('migration');
    });

    test('the fullest node is explained, and the drain of the dashboard\'s own node has a warning', async () => {
        await visit(page, 'overview');
        await page.locator('dt:text("Fullest node") + dd', { hasText: 'other programs' }).waitFor();
        await visit(page, 'nodes');
        for (const [name, warnings] of [['alpha', 1], ['beta', 0]]) {
            await manage(name, 'Drain');
            assert.equal(await dialog(page).getByText('dashboard uses that node').count(), warnings);
            await confirm('Cancel');
        }
    });

    test('errors name a field by its label, and show no code', async () => {
        await visit(page, 'access');
        await button(page, 'New client').click();
        await dialog(page).locator('[name=name]').fill('hasty');
        await dialog(page).locator('[name=valid_for]').fill('soon');
        await refused('Create ticket', /^Valid for: expected a duration/);
        assert.equal(await page.evaluate(() => document.activeElement.name), 'valid_for');

        await swarm.put('brief/f', 'x');
        await visit(page, 'files?path=brief/');
        await swarm.shoal(['rm', 'brief/f']);
        await page.getByLabel('Download f').click();
        await button(page.locator('.toast.bad', { hasText: 'no such file' }), 'Dismiss').click();
        await page.route('**/api/content?*', route => route.fulfill({ status: 413, body: '<h1>413</h1>' }));
        await choose('Upload files', `${writeTree('large', { film: 'x' })}/film`);
        await page.getByText('brief/film: a proxy in front of the dashboard refuses a file of this size').waitFor();
        await button(page.locator('#uploads'), 'Close').click();
        assert.equal(await page.evaluate(() => document.activeElement.id), 'page');
        await page.unrouteAll();
    });
}

/** Returns a description of the focused element if the user cannot see it, or its focus. */
function hiddenFocus() {
    return page.evaluate(() => {
        const element = document.activeElement;
        const [box] = element.getClientRects();
        const y = (Math.max(box.top, 0) + Math.min(box.bottom, window.innerHeight)) / 2;
        const isOnTop = element.contains(document.elementFromPoint(box.left + box.width / 2, y));
        const isFine = isOnTop && window.getComputedStyle(element).outlineStyle !== 'none';
        return !isFine && !element.matches('body, [aria-disabled]') && element.outerHTML.slice(0, 200);
    });
}

export function keyboardTests() {
    const TAB_STOPS = 14;
    const focusedLabel = () => page.evaluate(() => document.activeElement.ariaLabel);

    test('at 320 pixels, all of the navigation is visible, and so is the focus on every page', async () => {
        await page.setViewportSize(SMALLEST);
        await page.reload();
        for (const address of [...PAGES, 'access']) {
            await visit(page, address);
            assert.equal(await overflowPx(page), 0, address);
            for (let stop = 0; stop < TAB_STOPS; stop++) {
                await page.keyboard.press('Tab');
                assert.equal(await hiddenFocus(), false, address);
            }
        }
        const edges = await page.locator('.top a, .top button').evaluateAll(all =>
            all.map(element => element.getBoundingClientRect().right));
        assert.ok(edges.length > 7 && edges.every(right => right <= SMALLEST.width), `${edges}`);
        await page.setViewportSize(WIDE);
    });

    test('the keyboard alone removes and restores a file, and a dialog returns the focus', async () => {
        await swarm.put('typed/f', 'x');
        await visit(page, 'files?path=typed/');
        await waitFor('the button', () => page.keyboard.press('Tab').then(focusedLabel).then(is => is === 'Remove f'));
        for (const keys of [['Escape'], ['Tab', 'Enter']]) {
            assert.equal(await focusedLabel(), 'Remove f');
            await page.keyboard.press('Enter');
            await button(dialog(page), 'Remove').waitFor();
            for (const key of keys) {
                await page.keyboard.press(key);
            }
        }
        await row(page, 'f').waitFor({ state: 'detached' });
        await page.keyboard.press('Tab');
        assert.equal(await page.evaluate(() => document.activeElement.textContent), 'Undo');
        await page.keyboard.press('Enter');
        await row(page, 'f').waitFor();
    });
}

export function outageTests() {
    /** The notice must not wait for a request to fail, so no request of the page gets any response. */
    async function reportsWhileWaiting(tab, text) {
        await tab.route('**/api/**', () => {});
        await tab.reload();
        await tab.locator('#outage', { hasText: text }).waitFor();
        assert.equal(await tab.getByText('Loading').filter({ visible: true }).count(), 0);
        await tab.unrouteAll();
    }

    test('a restart of the dashboard repeats no event', async () => {
        const lines = text => page.locator('.events li', { hasText: text });
        await swarm.shoal(['key', 'new', 'before-restart']);
        await visit(page, 'overview');
        await lines('before-restart').waitFor();
        await swarm.stop('web');
        await swarm.shoal(['key', 'new', 'during-restart']);
        await swarm.startDashboard();
        await lines('during-restart').waitFor();
        await lines('before-restart').first().waitFor();
        assert.equal(await lines('before-restart').count(), 1);
    });

    test('without a quorum, every login learns the cause', async () => {
        const guest = await logInWithNewKey('stranded');
        await visit(page, 'files');
        await swarm.stop('beta', 'SIGKILL');
        await swarm.stop('gamma', 'SIGKILL');
        await page.locator('#outage', { hasText: 'no quorum' }).waitFor();
        assert.deepEqual(await accessibilityFaults(page), []);
        await reportsWhileWaiting(guest, 'no quorum');
        for (const address of [...PAGES, 'overview']) {
            await page.evaluate(hash => Object.assign(window.location, { hash }).hash, `#/${address}`);
        }
        await verdictIs(page, 'Unavailable');
        await swarm.startNode('beta');
        await swarm.startNode('gamma');
        await page.locator('#outage').waitFor({ state: 'hidden' });
        await closePage(guest);
    });

    test('without its own node, the dashboard says so, and a logout holds', async () => {
        const guest = await logInWithNewKey('leaving');
        await visit(page, 'files');
        await swarm.stop('alpha', 'SIGKILL');
        await page.locator('#outage', { hasText: 'node does not respond; start that node' }).waitFor();
        await button(guest, 'Log out').click();
        await loginShows(guest);
        assert.deepEqual(await guest.context().cookies(), []);
        await swarm.startNode('alpha');
        await page.locator('#outage').waitFor({ state: 'hidden' });
        await closePage(guest);
    });
}
