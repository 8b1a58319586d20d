/** The swarm, the browser and the admin's page that all suites share, and the steps that several of them take. */
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';

import { button, dialog, launchBrowser, logIn, openPage, verdictIs } from './browser.js';
import { CAN_RUN_AGENTS, Swarm } from './swarm.js';

export const ARCS = 16;
/** It has no blank, slash or equals sign, so it is also valid as a node's name. */
export const SHORT_MARKUP = '<script>alert(1)<b>';
export const MARKUP = '<img src=x onerror=alert(1)><script>alert(2)</script>&amp;';
export const PAGES = ['overview', 'nodes', 'files', 'files?path=docs/', 'files?path=docs/&removed=1', 'coordination',
    'coordination?view=locks', 'coordination?view=queues', 'coordination?view=services', 'jobs', 'files?shares=1',
    'coordination?space=app/settings', 'coordination?view=queues&failed=mail', 'jobs?job=nightly&pool=idle', 'sync'];

export const NEEDS_AGENT = { skip: !CAN_RUN_AGENTS && 'an agent needs root' };

export const swarm = new Swarm();
export let browser;
export let page;

export async function openFixture() {
    await swarm.open(['--arcs', `${ARCS}`]);
    await swarm.shoal(['job', 'key']);
    await swarm.shoal(['job', 'add', '--pool', 'idle', 'nightly', '--cron', '@daily', '--', 'true']);
    await swarm.startDashboard();
    browser = await launchBrowser();
    page = await logIn(browser, await swarm.loginLink());
}

export async function closeFixture() {
    await browser?.close();
    await swarm.close();
}

export function writeTree(root, files) {
    for (const [name, content] of Object.entries(files)) {
        fs.mkdirSync(path.dirname(swarm.path(root, name)), { recursive: true });
        fs.writeFileSync(swarm.path(root, name), content);
    }
    return swarm.path(root);
}

export function stored(name) {
    return swarm.shoal(['cat', name], { raw: true });
}

export async function names(prefix) {
    return (await swarm.json(['ls', '-r', prefix]).catch(() => [])).map(file => file.name);
}

export async function choose(label, files, scope = page) {
    const [chooser] = await Promise.all([scope.waitForEvent('filechooser'), button(scope, label).click()]);
    await chooser.setFiles(files);
}

export async function uploadsEndWith(title) {
    await page.getByRole('heading', { name: title, exact: true }).waitFor();
    await button(page.locator('#uploads'), 'Close').click();
}

export async function confirm(label, scope = page) {
    await button(dialog(scope), label).click();
    await dialog(scope).waitFor({ state: 'detached' });
}

export async function select(...entries) {
    for (const name of entries) {
        await page.getByLabel(`Select ${name}`, { exact: true }).check();
    }
}

/** Fills the only field of a dialog of the selection, and confirms it. */
export async function actOnSelection(label, text) {
    await button(page.locator('.selection'), label).click();
    await dialog(page).getByRole('textbox').fill(text);
    await confirm(label);
}

export function shownNames() {
    return page.locator('tbody .entry').allInnerTexts();
}

export async function downloaded(link) {
    const [download] = await Promise.all([page.waitForEvent('download'), link.click()]);
    return { name: download.suggestedFilename(), path: await download.path() };
}

export function loginShows(scope) {
    return verdictIs(scope, 'Log in to Shoal');
}

export async function submitLogin(scope, title, fields) {
    const form = scope.getByRole('form', { name: title });
    for (const [label, text] of Object.entries(fields)) {
        await form.getByLabel(label).fill(text);
    }
    await button(form, 'Log in').click();
}

export function secret(label) {
    return dialog(page).getByRole('group', { name: label, exact: true }).innerText();
}

/** The text is on the page literally, and nothing in it has become an element. */
export async function showsAsText(scope, text) {
    await scope.getByText(text).first().waitFor();
    assert.equal(await page.locator('body script, body img[src="x"], main b:empty').count(), 0);
}

export async function member(name) {
    return (await swarm.json(['status', '--all'])).members.find(member => member.name === name);
}

export async function manage(name, action) {
    await button(page, `Manage ${name}`).click();
    await button(dialog(page), action).click();
    await page.locator('.dry-run:not(.idle)').waitFor();
}

/** Presses a button of the dialog, which must stay open and show the failure. */
export async function refused(label, failure, scope = page) {
    await button(dialog(scope), label).click();
    await dialog(scope).locator('.failure', { hasText: failure }).waitFor();
}

/** Creates an S3 key, and returns a page that is logged in with it. Each rule is the arguments of `shoal key`. */
export async function logInWithNewKey(name, ...rules) {
    const key = await swarm.json(['key', 'new', name]);
    for (const [verb, ...rest] of rules) {
        await swarm.shoal(['key', verb, name, ...rest]);
    }
    const scope = await openPage(browser, swarm.url);
    await submitLogin(scope, 'With an S3 key', { 'Access key': key.access_key, 'Secret key': key.secret_key });
    await button(scope, 'Log out').waitFor();
    return scope;
}

export async function closePage(scope) {
    assert.deepEqual(scope.problems, []);
    await scope.context().close();
}
