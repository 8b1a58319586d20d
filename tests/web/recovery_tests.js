/** Old versions can be restored and erased, and no step loses a file unannounced. */
import assert from 'node:assert/strict';
import path from 'node:path';
import { test } from 'node:test';

import { accessibilityFaults, button, dialog, row, visit } from './browser.js';
import {
    choose, closePage, confirm, logInWithNewKey, names, page, refused, select, shownNames, stored, swarm,
    uploadsEndWith, writeTree,
} from './fixture.js';

async function versions(prefix) {
    return (await swarm.json(['ls', '-r', '--versions', prefix]).catch(() => [])).map(({ name }) => name);
}

function timeLeft(scope, text) {
    return row(scope, text).locator('[data-title="Time left"]').innerText();
}

/** The bucket then has the current file "edited" with an old version, and the removed files "gone" and "kept". */
async function fillBucket(bucket, ...settings) {
    await swarm.shoal(['bucket', 'create', bucket, ...settings]);
    for (const name of ['d/edited', 'd/gone', 'd/kept']) {
        await swarm.put(`${bucket}/${name}`, 'first');
    }
    await swarm.put(`${bucket}/d/edited`, 'second');
    await swarm.shoal(['rm', `${bucket}/d/gone`, `${bucket}/d/kept`]);
}

export function erasureTests() {
    const kinds = [['automatic', [], /^30\sdays$/], ['chosen', ['keep=5d'], /^5\sdays$/],
        ['versioned', ['versioning=enabled'], /^no limit$/], ['mounted', ['layout=fs'], /^\d+\smin to 30\sdays$/]];

    for (const [bucket, settings, left] of kinds) {
        test(`the ${bucket} bucket shows the time of its old versions, erases them, and is removed`, async () => {
            await fillBucket(bucket, ...settings);
            await visit(page, `files?path=${bucket}/&removed=1`);
            assert.match(await timeLeft(page, 'd/gone'), left);
            await button(page, 'Delete permanently d/gone').click();
            await confirm('Delete permanently');
            assert.deepEqual(await versions(`${bucket}/d/gone`), []);
            await page.getByRole('link', { name: 'Old versions' }).click();
            assert.match(await timeLeft(page, 'd/edited'), left);
            assert.deepEqual(await shownNames(), ['d/edited']);
            await select('d/edited');
            await button(page, 'Delete permanently').click();
            await confirm('Delete permanently');
            assert.deepEqual(await versions(`${bucket}/d/edited`), [`${bucket}/d/edited`]);
            assert.equal(`${await stored(`${bucket}/d/edited`)}`, 'second');
            await swarm.shoal(['undo', `${bucket}/d/kept`]);

            await swarm.shoal(['rm', '-r', `${bucket}/`]);
            await visit(page, 'files');
            await button(page, `Remove ${bucket}`).click();
            await refused('Remove', 'while it keeps these versions');
            assert.deepEqual(await accessibilityFaults(page), []);
            await dialog(page).getByLabel('Delete them permanently').check();
            await confirm('Remove');
            await assert.rejects(swarm.json(['bucket', 'stat', bucket]));
        });
    }

    test('one version is erased, and its delete marker does not keep the bucket', async () => {
        await swarm.shoal(['bucket', 'create', 'marked', 'versioning=enabled']);
        await swarm.put('marked/f', 'x');
        await swarm.shoal(['rm', 'marked/f']);
        await visit(page, 'files?path=marked/&removed=1');
        await button(page, 'f').click();
        await button(dialog(page), 'Delete permanently').click();
        await button(page.getByRole('dialog', { name: 'Delete a version' }), 'Delete permanently').click();
        await page.getByText('No removed file can be restored').waitFor();
        await visit(page, 'files');
        await button(page, 'Remove marked').click();
        await dialog(page).getByLabel('Delete them permanently').check();
        await confirm('Remove');
        await assert.rejects(swarm.json(['bucket', 'stat', 'marked']));
    });

    test('an erasure spares a file that has returned, and a locked one stays removed', async () => {
        await fillBucket('locked', 'object-lock=governance:1d');
        await visit(page, 'files?path=locked/d/&removed=1');
        await button(page, 'Delete permanently gone').click();
        await refused('Delete permanently', 'lock');
        assert.deepEqual(await names('locked/d/gone'), []);

        await fillBucket('returning');
        await visit(page, 'files?path=returning/d/&removed=1');
        await swarm.shoal(['undo', 'returning/d/gone']);
        await button(page, 'Delete permanently gone').click();
        await refused('Delete permanently', 'has changed since it was listed');
        assert.equal(`${await stored('returning/d/gone')}`, 'first');
    });
}

export function lossTests() {
    test('a replacement and a removal warn if the bucket has stopped keeping versions', async () => {
        await swarm.put('forgetful/f', 'only copy');
        await visit(page, 'files?path=forgetful/');
        await swarm.shoal(['bucket', 'set', 'forgetful', 'versions=0']);
        await button(page, 'Remove f').click();
        await dialog(page).getByText('cannot be undone').waitFor();
        await confirm('Cancel');
        await choose('Upload files', path.join(writeTree('newer', { f: 'newer' }), 'f'));
        for (const answer of ['Cancel', 'Replace']) {
            assert.equal(`${await stored('forgetful/f')}`, 'only copy');
            await button(page, 'Replace').click();
            await dialog(page).getByText('replaced for good').waitFor();
            await confirm(answer);
        }
        await uploadsEndWith('Uploaded 1 file');
        assert.equal(`${await stored('forgetful/f')}`, 'newer');
    });

    test('a file that a rule would delete again is not restored, but can be downloaded', async () => {
        const rule = '<LifecycleConfiguration><Rule><ID>r</ID><Status>Enabled</Status><Filter><Prefix>due</Prefix>'
            + '</Filter><Expiration><Date>2020-01-01T00:00:00Z</Date></Expiration></Rule></LifecycleConfiguration>';
        await swarm.put('aging/due', 'x');
        await swarm.put('aging/other', 'x');
        await swarm.shoal(['rm', 'aging/due', 'aging/other']);
        await swarm.shoal(['kv', 'put', 's3-system/config', 'bucket/aging/0/lifecycle', rule]);
        await visit(page, 'files?path=aging/&removed=1');
        await select('due', 'other');
        await button(page, 'Restore').click();
        await button(page.locator('.toast', { hasText: 'would delete it again' }), 'Dismiss').click();
        assert.deepEqual(await names('aging/'), ['aging/other']);
        await Promise.all([page.waitForEvent('download'), page.getByLabel('Download due').click()]);
    });

    test('a file is moved into a public or expiring bucket only after a warning', async () => {
        await swarm.shoal(['bucket', 'create', 'billboard', 'public=yes', 'expire=1d']);
        await swarm.put('confidential/f', 'x');
        await visit(page, 'files?path=confidential/');
        await select('f');
        await button(page, 'Move').click();
        await dialog(page).getByRole('textbox').fill('billboard/');
        await refused('Move', 'Confirm this destination');
        assert.match(await dialog(page).innerText(), /billboard is public[^]*may delete the files/);
        assert.deepEqual(await names('billboard/'), []);
        await dialog(page).getByLabel('Move them anyway').check();
        await confirm('Move');
        assert.deepEqual(await names('billboard/'), ['billboard/f']);
    });

    test('an S3 key learns that an admin can restore its removal', async () => {
        await swarm.put('borrowed/f', 'x');
        const borrower = await logInWithNewKey('borrower', ['allow', 'borrowed', '--read', '--write']);
        await visit(borrower, 'files?path=borrowed/');
        await button(borrower, 'Remove f').click();
        await dialog(borrower).getByText('but an admin can').waitFor();
        await confirm('Remove', borrower);
        await borrower.getByText('Removed 1 file. An S3 key cannot undo this, but an admin can.').waitFor();
        await swarm.shoal(['undo', 'borrowed/f']);
        await closePage(borrower);
    });
}

export function nameTests() {
    async function refuses(open, label, text, failure) {
        await button(page, open).click();
        await dialog(page).getByRole('textbox').fill(text);
        await refused(label, failure);
        await confirm('Cancel');
    }

    test('no form creates a folder named "..", or a bucket from a typing error', async () => {
        await swarm.put('papers/d/f', 'x');
        await visit(page, 'files?path=papers/');
        await select('d/');
        await refuses('New folder', 'Open', 'a/..', 'no download could create it');
        await refuses('Rename', 'Rename', '..', 'no download could create it');
        for (const verb of ['Move', 'Copy']) {
            await refuses(verb, verb, 'papers/../', 'no download could create it');
            await refuses(verb, verb, 'pappers/', 'no bucket named “pappers”');
        }
        assert.deepEqual([await names('papers/'), await names('pappers/')], [['papers/d/f'], []]);
    });

    test('no key gets a rule for a mistyped bucket', async () => {
        await swarm.shoal(['key', 'new', 'typist']);
        await visit(page, 'access');
        await button(page, 'Edit typist').click();
        await dialog(page).getByLabel('Add a rule for').fill('pappers/private/');
        await refused('Save', 'no bucket named “pappers”');
        await confirm('Cancel');
        await button(page, 'New S3 key').click();
        await dialog(page).locator('[name=name]').fill('second-typist');
        await dialog(page).locator('[name=bucket]').fill('pappers');
        await refused('Create key', 'no bucket named “pappers”');
    });
}
