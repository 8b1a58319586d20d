/** The pages show access as it is, and nothing outlives a login. */
import assert from 'node:assert/strict';
import { test } from 'node:test';

import { button, dialog, fetchAsStranger, logIn, openTab, row, visit } from './browser.js';
import {
    browser, choose, closePage, confirm, logInWithNewKey, loginShows, names, page, refused, swarm, writeTree,
} from './fixture.js';
import { waitFor } from './swarm.js';

/** Returns all that the next user of the tab could read, also in hidden elements. */
function traces(tab) {
    return tab.evaluate(() =>
        [window.location.href, document.documentElement.outerHTML, JSON.stringify({ ...window.localStorage })].join());
}

function field(name) {
    return dialog(page).locator(`[name=${name}]`);
}

function labels(scope) {
    return scope.locator('main button:not(.link)').allInnerTexts();
}

export function endOfLoginTests() {
    test('a logout stops the uploads, and leaves no name in any tab', async () => {
        await swarm.shoal(['bucket', 'create', 'diary', 'versioning=enabled']);
        await swarm.put('diary/intimate/gone', 'x');
        await swarm.put('diary/intimate/stays', 'x');
        const first = await logInWithNewKey('diarist', ['allow', 'diary', '--read', '--write']);
        const second = await openTab(first.context(), `${swarm.url}/#/files?path=diary/intimate/`);
        const held = [];
        await row(second, 'stays').waitFor();
        await first.context().route('**/api/content?*', route => held.push(route.request()));
        await choose('Upload folder', writeTree('intimate-2', { a: 'a', b: 'b', c: 'c', d: 'd' }), second);
        await visit(first, 'files?path=diary/intimate/');
        await button(first, 'Remove gone').click();
        await confirm('Remove', first);
        await choose('Upload files', `${writeTree('intimate-1', { e: 'e' })}/e`, first);
        await waitFor('four uploads', () => held.length === 4);

        await button(first, 'Log out').click();
        for (const tab of [first, second]) {
            await loginShows(tab);
            assert.doesNotMatch(await traces(tab), /intimate|diar|gone/);
        }
        await waitFor('the end of the uploads', () => held.every(request => request.failure()));
        assert.equal(held.length, 4);
        assert.deepEqual(await names('diary/'), ['diary/intimate/stays']);
        assert.deepEqual(second.problems, []);
        await closePage(first);
    });

    test('a tab that only shows a folder ends with its key', async () => {
        const tab = await logInWithNewKey('idler', ['allow', 'diary', '--read']);
        await visit(tab, 'files?path=diary/intimate/');
        await button(tab, 'stays').click();
        await swarm.shoal(['key', 'rm', 'idler']);
        await loginShows(tab);
        assert.doesNotMatch(await traces(tab), /intimate|stays/);
        await closePage(tab);
    });

    test('a link that replaces the login leaves nothing of the previous one', async () => {
        await swarm.addClient('successor', '--prefix', 'elsewhere/');
        const tab = await logIn(browser, await swarm.loginLink());
        await visit(tab, 'files?path=diary/intimate/');
        await button(tab, 'Remove stays').click();
        await confirm('Remove', tab);
        const next = await openTab(tab.context(), await swarm.loginLink('successor'));
        for (const each of [next, tab]) {
            await each.locator('#account', { hasText: 'successor' }).waitFor();
            assert.doesNotMatch(await traces(each), /intimate|stays/);
        }
        await closePage(tab);
    });

    test('a logout that does not arrive is reported', async () => {
        const tab = await logIn(browser, await swarm.loginLink());
        await tab.route('**/api/session', route => route.abort());
        await button(tab, 'Log out').click();
        await tab.getByText('still logged in').waitFor();
        await closePage(tab);
    });
}

export function presentStateTests() {
    test('the settings of a bucket show its present state, and what they show is saved', async () => {
        const isPublic = async () => (await swarm.json(['bucket', 'stat', 'turning'])).public;
        await swarm.shoal(['bucket', 'create', 'turning']);
        await visit(page, 'files');
        await swarm.shoal(['bucket', 'set', 'turning', 'public=yes']);
        await button(page, 'Settings turning').click();
        assert.equal(await field('public').inputValue(), 'yes');
        await field('public').selectOption('no');
        await confirm('Save');
        assert.equal(await isPublic(), false);

        await button(page, 'Settings turning').click();
        assert.equal(await field('public').inputValue(), 'no');
        await swarm.shoal(['bucket', 'set', 'turning', 'public=yes']);
        await refused('Save', 'has changed this meanwhile');
    });

    test('a public bucket and its files show addresses that work', async () => {
        await swarm.put('turning/a b#.txt', 'for all');
        await visit(page, 'files');
        await row(page, 'turning').getByText('http://127.0.0.1:3900/turning/').waitFor();
        const gateway = await swarm.startGateway();
        const url = await swarm.startDashboardBelow('/other', '--s3-url', gateway);
        const tab = await logIn(browser, await swarm.loginLink(null, url));
        await visit(tab, 'files?path=turning/');
        assert.equal(await tab.locator('.url').innerText(), `${gateway}/turning/`);
        await button(tab, 'a b#.txt').click();
        assert.equal((await fetchAsStranger(await dialog(tab).locator('.url').innerText())).text, 'for all');
        await closePage(tab);
        await swarm.stop('below');
        await swarm.stop('s3');
    });
}

export function rightsTests() {
    test('a form that was left open does not give a client or a key its former rights', async () => {
        await swarm.addClient('shrinking');
        await swarm.shoal(['key', 'new', 'growing']);
        await visit(page, 'access');
        await button(page, 'Edit shrinking').click();
        await field('access').waitFor();
        await swarm.shoal(['client', 'set', 'shrinking', '--allow', 'read']);
        await refused('Save', 'has changed this meanwhile');
        await confirm('Cancel');
        assert.equal((await swarm.json(['client', 'show', 'shrinking'])).access, 'read');
        await button(page, 'Edit growing').click();
        await field('target').waitFor();
        await swarm.shoal(['key', 'allow', 'growing', '*']);
        await refused('Save', 'has changed this meanwhile');
    });

    test('the rights of a key include the buckets that it owns', async () => {
        const founder = await logInWithNewKey('founder', ['allow', '--create-buckets']);
        await button(founder, 'New bucket').click();
        await dialog(founder).getByLabel('Name').fill('estate');
        await confirm('Create', founder);
        await button(founder, 'Upload files').waitFor();
        await closePage(founder);
        await visit(page, 'access');
        await row(page, 'founder').getByText('estate owns the bucket').waitFor();
        await button(page, 'Edit founder').click();
        await dialog(page).getByText('estate owns the bucket').waitFor();
    });

    test('a prefix without a slash, or with an unknown bucket, needs a decision', async () => {
        await visit(page, 'access');
        await button(page, 'New client').click();
        await field('name').fill('camera');
        await field('prefixes').fill('snaps');
        await refused('Create ticket', 'Prefixes: write \'snaps/\' for the bucket');
        await field('prefixes').fill('snaps/');
        await refused('Create ticket', 'no bucket named “snaps”');
        await field('new_buckets').check();
        await button(page, 'Create ticket').click();
        await dialog(page).getByText('Log the client in').waitFor();
        const tickets = (await swarm.json(['invite', '--list'])).filter(({ client }) => client?.name === 'camera');
        assert.deepEqual(tickets.map(({ client }) => client.prefixes), [['snaps/']]);
    });
}

export function shareStateTests() {
    const block = '<PublicAccessBlockConfiguration><BlockPublicPolicy>true</BlockPublicPolicy>'
        + '</PublicAccessBlockConfiguration>';
    const create = async (name, ...options) => {
        await swarm.put(name, 'shared');
        return /https?:\S+/.exec(await swarm.shoal(['share', '--url', swarm.url, ...options, name]))[0];
    };

    test('no link that has ended is shown as working', async () => {
        await swarm.addClient('leaver', '--allow', 'admin');
        await swarm.addClient('demoted', '--allow', 'admin');
        const endings = {
            'links/replaced': [[], name => swarm.put(name, 'other'), 'replaced or removed'],
            'links/removed': [[], name => swarm.shoal(['rm', name]), 'replaced or removed'],
            'links/undone': [[], name => swarm.shoal(['rm', name]).then(() => swarm.shoal(['undo', name])), 'replaced'],
            'links/revoked': [['-s', 'leaver'], () => swarm.shoal(['client', 'revoke', 'leaver']), 'was revoked'],
            'links/demoted': [['-s', 'demoted'], () => swarm.shoal(['client', 'set', 'demoted', '--allow', 'read']),
                'may not share'],
            'blocked/file': [[], () => swarm.shoal(['kv', 'put', 's3-system/config', 'bucket/blocked/0/public-access',
                block]), 'blocks public access'],
            'links/expired': [['--expires', '1s'], () => {}, null],
        };
        await create('links/alive');
        for (const [name, [options, end]] of Object.entries(endings)) {
            const url = await create(name, ...options);
            await end(name);
            await waitFor(`the end of ${name}`, async () => (await fetchAsStranger(url)).status !== 200);
        }
        await visit(page, 'files?shares=1');
        await row(page, 'links/alive').getByText('works').waitFor();
        assert.equal(await row(page, 'links/expired').count(), 0);
        for (const [name, [, , cause]] of Object.entries(endings).filter(([name]) => name !== 'links/expired')) {
            await row(page, name).locator('[data-title=State]', { hasText: new RegExp(`^dead.*${cause}`) }).waitFor();
            assert.equal(await button(page, `Show link ${name}`).count(), 0);
        }

        await swarm.shoal(['rm', 'links/alive']);
        await button(page, 'Show link links/alive').click();
        await dialog(page).getByText('This link is dead').waitFor();
    });
}

export function offerTests() {
    test('an S3 key is offered changes only where its rules allow them', async () => {
        for (const name of ['archive/f', 'shelf/f', 'shelf/inbox/f', 'shelf/inbox/sealed/f']) {
            await swarm.put(name, 'x');
        }
        const clerk = await logInWithNewKey('clerk', ['allow', 'archive', '--read'], ['allow', 'shelf', '--read'],
            ['allow', 'shelf/inbox/', '--write'], ['deny', 'shelf/inbox/sealed/', '--write']);
        await visit(clerk, 'files');
        assert.equal(await button(clerk, 'New bucket').count(), 0);
        for (const folder of ['archive/', 'shelf/inbox/sealed/']) {
            await visit(clerk, `files?path=${folder}`);
            await button(clerk, 'f').click();
            await dialog(clerk).getByText('Versions').waitFor();
            assert.deepEqual([...await labels(clerk), ...await dialog(clerk).locator('button').allInnerTexts()],
                ['Refresh', 'Close']);
        }
        await visit(clerk, 'files?path=shelf/inbox/');
        assert.deepEqual(await labels(clerk), ['New folder', 'Upload folder', 'Upload files', 'Refresh', 'Remove']);
        await closePage(clerk);
    });

    test('a client is offered only its buckets, pools and job controls, and follows a change of rights', async () => {
        await swarm.addClient('tenant', '--prefix', 'shelf/inbox/');
        const tenant = await logIn(browser, await swarm.loginLink('tenant'));
        await row(tenant, 'shelf').waitFor();
        assert.equal(await button(tenant, 'New bucket').count(), 0);
        assert.deepEqual(await tenant.locator('#navigation a').allInnerTexts(), ['Files', 'Sync', 'Coordination']);

        await swarm.shoal(['client', 'set', 'tenant', '--allow', 'write', '--prefix', 'jobs/idle']);
        await tenant.getByRole('link', { name: 'Jobs', exact: true }).click();
        await tenant.getByRole('link', { name: 'nightly' }).click();
        await button(tenant, 'Stop').waitFor();
        assert.equal(await button(tenant, 'Run now').count(), 0);
        await closePage(tenant);
    });
}
