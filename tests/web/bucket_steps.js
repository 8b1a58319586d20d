/** The steps in which an admin manages buckets and keys. test_pages.js runs them at two widths. */
import assert from 'node:assert/strict';
import path from 'node:path';

import { accessibilityFaults, button, dialog, logIn, overflowPx, row, visit } from './browser.js';

function field(scope, name) {
    return dialog(scope).locator(`[name=${name}]`);
}

function stat(swarm, bucket) {
    return swarm.json(['bucket', 'stat', bucket]);
}

async function press(scope, label) {
    await button(dialog(scope), label).click();
    await button(dialog(scope), label).waitFor({ state: 'detached' });
}

/** With $SHOTS, it also saves a picture in that folder. */
async function looksRight(scope, name) {
    assert.equal(await overflowPx(scope), 0);
    assert.ok(await scope.locator('dialog').evaluateAll(all => all.every(d => d.scrollWidth === d.clientWidth)));
    assert.deepEqual(await accessibilityFaults(scope), []);
    if (process.env.SHOTS) {
        await scope.screenshot({ path: path.join(process.env.SHOTS, `${name}-${scope.viewportSize().width}.png`) });
    }
}

export async function createPublicBucket(swarm, admin, name) {
    await visit(admin, 'files');
    await button(admin, 'New bucket').click();
    await dialog(admin).getByLabel('Name').fill(name);
    await dialog(admin).getByLabel('Public').selectOption('yes');
    await dialog(admin).getByLabel('Delete files after').fill('7');
    await looksRight(admin, 'create');
    await press(admin, 'Create');
    await admin.getByText('no S3 gateway').waitFor();
    await button(admin, 'Dismiss').click();
    const created = await stat(swarm, name);
    assert.deepEqual([created.all_public, created.expire_days], [true, 7]);
}

export async function confirmLastingChanges(swarm, admin, name, full) {
    await swarm.put(`${full}/file`, 'text');
    await visit(admin, 'files');
    await row(admin, name).getByText('expires after 7 days').waitFor();
    assert.equal(await button(admin, `Remove ${full}`).count(), 0);
    await button(admin, `Settings ${name}`).click();
    await dialog(admin).getByText('7 days after their upload').waitFor();
    await looksRight(admin, 'settings');
    await press(admin, 'Cancel');
    for (const answer of ['Cancel', 'Change']) {
        assert.equal((await stat(swarm, full)).expire_days, 0);
        await button(admin, `Settings ${full}`).click();
        await field(admin, 'expire').fill('30');
        await field(admin, 'object-lock').selectOption('compliance');
        await field(admin, 'period').fill('2');
        await field(admin, 'class').selectOption('coded');
        await field(admin, 'after').fill('3');
        await looksRight(admin, 'lock');
        await press(admin, 'Save');
        await dialog(admin).getByText('already due: 0 of 1 file').waitFor();
        await dialog(admin).getByText('No user can delete a new version for 2 days').waitFor();
        await looksRight(admin, 'confirm');
        await press(admin, answer);
    }
    const changed = await stat(swarm, full);
    assert.deepEqual([changed.expire_days, changed.retention_days, changed.after_seconds], [30, 2, 3 * 86400]);
    await button(admin, 'Dismiss').click();
    await row(admin, full).getByText('object lock').waitFor();
    await looksRight(admin, 'list');
}

export async function changeKeyRights(swarm, admin, name, full) {
    await swarm.shoal(['key', 'new', name]);
    await swarm.shoal(['key', 'allow', name, name]);
    await swarm.shoal(['key', 'allow', name, full, '--write']);
    await visit(admin, 'access');
    await button(admin, `Edit ${name}`).click();
    await dialog(admin).getByLabel(name).selectOption('read');
    await dialog(admin).getByLabel('Add a rule for').fill(`${name}/private/`);
    await dialog(admin).getByLabel('Access of the new rule').selectOption('deny');
    await looksRight(admin, 'key');
    await press(admin, 'Save');
    assert.deepEqual((await swarm.json(['key', 'show', name])).rights.map(({ allow, deny }) => `${allow}/${deny}`),
        ['write/', 'read/', '/read,write']);
    await swarm.shoal(['key', 'rm', name]);
}

export async function findNoControlsAsWriter(swarm, browser, name, viewport) {
    await swarm.addClient(name);
    const writer = await logIn(browser, await swarm.loginLink(name), { viewport });
    await visit(writer, 'files');
    await row(writer, name).getByText('expires after 7 days').waitFor();
    assert.equal(await button(writer, `Remove ${name}`).count(), 0);
    assert.equal(await writer.getByRole('link', { name: 'Access' }).count(), 0);
    await button(writer, `Settings ${name}`).click();
    await field(writer, 'expire').waitFor();
    assert.equal(await dialog(writer).locator('input:enabled, select:enabled').count(), 0);
    await looksRight(writer, 'writer');
    await button(writer, 'Close').click();
    await button(writer, 'New bucket').click();
    assert.equal(await dialog(writer).locator('input, select').count(), 1);
    assert.deepEqual(writer.problems, []);
    await writer.context().close();
    await swarm.shoal(['client', 'revoke', name]);
}

export async function removeBucket(swarm, admin, name) {
    await visit(admin, 'files');
    await button(admin, `Remove ${name}`).click();
    await dialog(admin).getByText('cannot be undone').waitFor();
    await looksRight(admin, 'remove');
    await press(admin, 'Remove');
    await row(admin, name).waitFor({ state: 'detached' });
    await assert.rejects(stat(swarm, name));
}
