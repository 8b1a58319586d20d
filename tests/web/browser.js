/** Headless Chromium, and the ways in which the scripts find things on a page. */
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { createRequire } from 'node:module';
import path from 'node:path';

import { LIMIT_MS } from './swarm.js';

// Unlike import, require follows $NODE_PATH.
const require = createRequire(import.meta.url);
const { chromium, request } = require('playwright-core');

export const WIDE = { width: 1280, height: 900 };
export const NARROW = { width: 375, height: 740 };

/** Starts $CHROMIUM, or the chromium on the PATH. */
export function launchBrowser() {
    const name = process.env.CHROMIUM ?? 'chromium';
    const executablePath = process.env.PATH.split(path.delimiter)
        .map(folder => path.resolve(folder, name)).find(file => fs.existsSync(file));
    assert.ok(executablePath, `${name} is not installed`);
    const args = ['--disable-gpu', '--disable-quic', '--no-first-run', '--disable-background-networking',
        '--disable-component-update', '--disable-sync', '--no-proxy-server'];
    const env = { ...process.env, LC_ALL: 'C.UTF-8' }; // in the C locale, it cannot open files with non-ASCII names
    return chromium.launch({ executablePath, args, env, timeout: LIMIT_MS });
}

/**
 * Opens an address in a new profile. `page.problems` collects what no page may cause: an uncaught exception, a
 * violation of the content security policy, an alert, or a request to another origin.
 */
export async function openPage(browser, link, options = {}) {
    const context = await browser.newContext({ viewport: WIDE, ignoreHTTPSErrors: true, ...options });
    context.setDefaultTimeout(LIMIT_MS);
    return openTab(context, link);
}

/** As `openPage`, in the profile of another page. */
export async function openTab(context, link) {
    const page = await context.newPage();
    page.problems = [];
    page.on('pageerror', error => page.problems.push(error.stack));
    page.on('dialog', dialog => {
        page.problems.push(`${dialog.type()}: ${dialog.message()}`);
        dialog.dismiss();
    });
    page.on('console', message => {
        if (message.type() === 'error' && !message.text().startsWith('Failed to load resource')) {
            page.problems.push(message.text());
        }
    });
    page.on('request', request => {
        if (request.url().startsWith('http') && new URL(request.url()).origin !== new URL(link).origin) {
            page.problems.push(`request to ${request.url()}`);
        }
    });
    await page.goto(link);
    return page;
}

/** Requests an address without any cookie. */
export async function fetchAsStranger(url) {
    const stranger = await request.newContext({ ignoreHTTPSErrors: true, timeout: LIMIT_MS });
    const response = await stranger.get(url);
    const result = { status: response.status(), text: await response.text() };
    await stranger.dispose();
    return result;
}

export async function logIn(browser, link, options) {
    const page = await openPage(browser, link, options);
    await button(page, 'Log out').waitFor();
    return page;
}

/** Goes to an address within the dashboard, such as "files?path=docs/", and waits for its data. */
export async function visit(page, address) {
    await page.evaluate(hash => new Promise(resolve => {
        window.addEventListener('hashchange', resolve, { once: true });
        if (window.location.hash === hash) {
            window.dispatchEvent(new Event('hashchange'));
        }
        window.location.hash = hash;
    }).then(() => {}), `#/${address}`);
    await page.locator('main:has(*):not(:has(.loading))').waitFor();
}

export function button(scope, name) {
    return scope.getByRole('button', { name, exact: true });
}

export function dialog(page) {
    return page.locator('dialog[open]');
}

export function row(scope, text) {
    return scope.locator('tbody tr', { hasText: text });
}

export function verdictIs(page, title) {
    return page.getByRole('heading', { name: title, exact: true }).waitFor();
}

/** Returns the most pixels by which the page, a table or a cell is wider than its space. */
export function overflowPx(page) {
    return page.locator('html, .table, td').evaluateAll(elements =>
        Math.max(...elements.map(element => element.scrollWidth - element.clientWidth)));
}

/** Returns the findings of axe-core on the page as it is. */
export async function accessibilityFaults(page) {
    if (!await page.evaluate(() => 'axe' in window)) {
        await page.evaluate(require('axe-core').source);
    }
    return page.evaluate(async () => (await window.axe.run({ iframes: false, preload: false })).violations
        .map(({ id, nodes }) => `${id}: ${nodes[0].html} ${nodes[0].failureSummary}`));
}
