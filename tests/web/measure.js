/** measure.js [load|kill|outage|cost]...: prints the figures of the pages, on three nodes with 1,024 arcs. */
import fs from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';

import { launchBrowser, logIn, verdictIs, visit } from './browser.js';
import { pretendLargeSwarm } from './large_swarm.js';
import { Swarm } from './swarm.js';

const SETTLE_MS = 30_000;
const WATCH_MS = 20_000;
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

async function measureOutage(what, swarm, page, victims) {
    const timesMs = [];
    for (let run = 0; run < RUNS; run++) {
        await swarm.awaitHealthy();
        await page.locator('#outage').waitFor({ state: 'hidden' });
        await sleep(Math.random() * 1000);
        const start = performance.now();
        await Promise.all(victims.map(name => swarm.stop(name, 'SIGKILL')));
        await page.waitForFunction(() => !document.getElementById('outage').hidden);
        timesMs.push(performance.now() - start);
        await Promise.all(victims.map(name => swarm.startNode(name)));
    }
    report(`from ${what} to its banner`, timesMs);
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

const MEASUREMENTS = {
    async load(swarm, page) {
        await measureLoad('overview of 3 nodes', page);
        await pretendLargeSwarm(page);
        await measureLoad('overview of 60 simulated nodes', page);
        await page.unrouteAll({ behavior: 'wait' });
    },
    kill: measureKill,
    async outage(swarm, page) {
        await visit(page, 'files');
        await measureOutage('the death of its own node', swarm, page, ['alpha']);
        await measureOutage('the loss of the quorum', swarm, page, ['beta', 'gamma']);
        await visit(page, 'overview');
    },
    async cost(swarm, page) {
        await sleep(SETTLE_MS);
        for (const address of ['overview', 'nodes', 'coordination?view=locks', 'jobs', 'access']) {
            await visit(page, address);
            await measureCost(address, swarm);
        }
        await page.goto('about:blank');
        await measureCost('no page', swarm);
        await page.goto(swarm.url);
    },
};

const swarm = new Swarm();
const browser = await launchBrowser();
try {
    await swarm.open();
    await swarm.startDashboard();
    const page = await logIn(browser, await swarm.loginLink());
    for (const name of process.argv.length > 2 ? process.argv.slice(2) : Object.keys(MEASUREMENTS)) {
        await swarm.awaitHealthy();
        await MEASUREMENTS[name](swarm, page);
    }
} finally {
    await browser.close();
    await swarm.close();
}
