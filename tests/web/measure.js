/** measure.js [SECONDS]: prints the figures of the dashboard's pages. Each page is watched for SECONDS (default 20). */
import fs from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';

import { launchBrowser, logIn, verdictIs, visit } from './browser.js';
import { pretendLargeSwarm } from './large_swarm.js';
import { Swarm } from './swarm.js';

const WATCH_MS = 1000 * Number(process.argv[2] ?? 20);
const RUNS = 5;
const NODES = ['alpha', 'beta', 'gamma'];

function report(what, valuesMs) {
    const sorted = valuesMs.map(Math.round).sort((a, b) => a - b);
    console.log(`${what}: median ${sorted[sorted.length >> 1]} ms, from ${sorted[0]} to ${sorted.at(-1)} ms`);
}

/** Measures from the start of the navigation until the ring and the charts are drawn, with an empty cache. */
async function measureLoad(what, page) {
    await page.addInitScript(() => new window.MutationObserver(() => {
        if (document.querySelectorAll('canvas[width]').length === 3) {
            window.requestAnimationFrame(() => window.drawnMs ??= performance.now());
        }
    }).observe(document, { subtree: true, attributeFilter: ['width'] }));
    const devtools = await page.context().newCDPSession(page);
    const timesMs = [];
    for (let run = 0; run < RUNS; run++) {
        await devtools.send('Network.clearBrowserCache');
        await page.reload();
        timesMs.push(await (await page.waitForFunction(() => window.drawnMs)).jsonValue());
    }
    report(what, timesMs);
}

async function measureKill(swarm, page) {
    const timesMs = [];
    for (let run = 0; run < RUNS; run++) {
        await swarm.awaitHealthy();
        await verdictIs(page, 'Healthy');
        await sleep(Math.random() * 1000);
        const start = performance.now();
        await swarm.stop('gamma', 'SIGKILL');
        await page.waitForFunction(() => document.querySelector('.verdict:not(.good)')
            && document.querySelector('.share.bad') && document.querySelector('.arcs.warn[d^=M]'));
        timesMs.push(performance.now() - start);
        await swarm.startNode('gamma');
    }
    report('from SIGKILL to the new verdict and ring', timesMs);
}

function cpuMs(swarm, names) {
    return names.flatMap(name => {
        const tasks = `/proc/${swarm.pid(name)}/task`;
        return fs.readdirSync(tasks).map(task => parseInt(fs.readFileSync(`${tasks}/${task}/schedstat`, 'utf8')));
    }).reduce((sum, ns) => sum + ns / 1e6, 0);
}

async function measureCost(what, swarm) {
    const before = cpuMs(swarm, NODES);
    await sleep(WATCH_MS);
    const percent = 100 * (cpuMs(swarm, NODES) - before) / WATCH_MS;
    console.log(`${what}: the three nodes use ${percent.toFixed(2)}% of a core`);
}

const swarm = new Swarm();
const browser = await launchBrowser();
try {
    await swarm.open();
    const large = await logIn(browser, await swarm.loginLink());
    await pretendLargeSwarm(large);
    await measureLoad('overview of 60 simulated nodes', large);
    await large.close();

    const page = await logIn(browser, await swarm.loginLink());
    await measureLoad('overview of 3 nodes', page);
    await measureKill(swarm, page);
    await swarm.awaitHealthy();
    for (const address of ['overview', 'nodes', 'coordination?view=locks', 'jobs', 'access']) {
        await visit(page, address);
        await measureCost(address, swarm);
    }
    await page.close();
    await measureCost('no page', swarm);
} finally {
    await browser.close();
    await swarm.close();
}
