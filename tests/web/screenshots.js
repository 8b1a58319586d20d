/**
 * screenshots.js FOLDER [PATTERN]: fills a real swarm with example data, and saves every page as
 * STATE-PAGE-SIZE-SCHEME.png. PATTERN selects names. healthy-readme-wide-light.png is cli/manual/dashboard.png.
 */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';

import {
    NARROW, WIDE, accessibilityFaults, button, dialog, launchBrowser, logIn, openPage, overflowPx, verdictIs, visit,
} from './browser.js';
import { pretendLargeSwarm } from './large_swarm.js';
import { pdfFile, videoFile, wavFile } from './media.js';
import { CAN_RUN_AGENTS, Swarm } from './swarm.js';

const [folder, pattern = ''] = process.argv.slice(2);
assert.ok(folder, 'usage: screenshots.js FOLDER [PATTERN]');
const TRAFFIC_MS = 55_000;
const MANY_NAMES = 20_000;
const SIZES = { wide: WIDE, tablet: { width: 800, height: 1000 }, narrow: NARROW };
const PICTURE = '<svg xmlns="http://www.w3.org/2000/svg" width="480" height="240">'
    + '<path d="M0 0h480v240H0" fill="#bde"/><circle cx="380" cy="60" r="30" fill="#fd7"/>'
    + '<path d="M0 240l150-150 90 90 60-50 180 110" fill="#476"/></svg>';

async function openDialog(page, address, ...buttons) {
    await visit(page, address);
    for (const name of buttons) {
        await button(page, name).last().click();
    }
    await page.locator('dialog[open]:not(:has(.loading, .dry-run.idle))').waitFor();
}

async function openPreview(page, name) {
    await openDialog(page, 'files?path=docs/', name);
    await page.locator('.preview').waitFor();
    await sleep(name.endsWith('.pdf') ? 2000 : 200); // the browser's viewers report no progress
}

async function selectSome(page) {
    await visit(page, 'files?path=scans/&page=117');
    for (const index of [0, 2]) {
        await page.locator('tbody input').nth(index).check();
    }
}

const VIEWS = {
    overview: page => visit(page, 'overview').then(() => page.locator('canvas[width]').last().waitFor()),
    nodes: page => visit(page, 'nodes'),
    buckets: page => visit(page, 'files'),
    folder: page => visit(page, 'files?path=photos/2026/'),
    many: selectSome,
    missing: page => visit(page, 'files?path=fotos/'),
    shares: page => visit(page, 'files?shares=1'),
    removed: page => visit(page, 'files?path=photos/&removed=1'),
    replaced: page => visit(page, 'files?path=photos/&replaced=1'),
    erase: page => openDialog(page, 'files?path=photos/&removed=1', 'Delete permanently 2026/x.jpg'),
    spaces: page => visit(page, 'coordination'),
    keys: page => visit(page, 'coordination?space=app/settings'),
    locks: page => visit(page, 'coordination?view=locks'),
    queues: page => visit(page, 'coordination?view=queues'),
    failed: page => visit(page, 'coordination?view=queues&failed=resize'),
    services: page => visit(page, 'coordination?view=services'),
    sync: page => visit(page, 'sync'),
    jobs: page => visit(page, 'jobs'),
    job: page => visit(page, 'jobs?job=thumbnails'),
    access: page => visit(page, 'access'),
    node: page => openDialog(page, 'nodes', 'Manage gamma'),
    drain: page => openDialog(page, 'nodes', 'Manage gamma', 'Drain'),
    remove: page => openDialog(page, 'nodes', 'Manage gamma', 'Remove'),
    invite: page => openDialog(page, 'nodes', 'Invite a machine'),
    ticket: page => openDialog(page, 'nodes', 'Invite a machine', 'Create ticket')
        .then(() => button(page, 'Copy ticket').waitFor()),
    settings: page => openDialog(page, 'files', 'Settings photos'),
    file: page => openDialog(page, 'files?path=photos/2026/', 'mountains.svg'),
    text: page => openPreview(page, 'notes.txt'),
    pdf: page => openPreview(page, 'report.pdf'),
    audio: page => openPreview(page, 'interview.wav'),
    video: page => openPreview(page, 'clip.webm'),
    move: page => selectSome(page).then(() => button(page, 'Move').click()),
    link: page => openDialog(page, 'files?shares=1', 'Show link docs/report.pdf'),
    key: page => openDialog(page, 'coordination?space=app/settings', 'Edit limits'),
    rights: page => openDialog(page, 'access', 'Edit scanner'),
    client: page => openDialog(page, 'access', 'New client'),
    upload: async page => {
        await visit(page, 'files?path=docs/');
        const [chooser] = await Promise.all([page.waitForEvent('filechooser'), button(page, 'Upload files').click()]);
        await chooser.setFiles({ name: 'report.pdf', mimeType: 'application/pdf', buffer: Buffer.from('draft') });
        await button(page, 'Replace').waitFor();
    },
};

async function addFiles(swarm, browser) {
    await swarm.shoal(['bucket', 'create', 'photos', 'versions=5', 'size=200MB']);
    for (const name of ['IMG_0412.jpg', 'IMG_0413.jpg', 'At the lake (edited).jpg', 'raw/IMG_0412.dng', 'x.jpg']) {
        await swarm.put(`photos/2026/${name}`, randomBytes(name.length * 300_000));
    }
    await swarm.shoal(['rm', 'photos/2026/x.jpg']);
    await swarm.put('photos/2026/mountains.svg', PICTURE.replace('#fd7', '#f97'));
    await swarm.put('photos/2026/mountains.svg', PICTURE, '--meta', 'author=Anna');
    await swarm.shoal(['bucket', 'create', 'downloads', 'public=yes']);
    await swarm.put('docs/report.pdf', await pdfFile(browser));
    await swarm.put('docs/interview.wav', wavFile(60));
    await swarm.put('docs/notes.txt', 'Scan the remaining boxes.\nAsk Anna about the negatives.\n');
}

async function addManyFiles(swarm) {
    fs.mkdirSync(swarm.path('scans', 'negatives'), { recursive: true });
    for (let n = 0; n < MANY_NAMES; n++) {
        fs.writeFileSync(swarm.path('scans', `page ${n}.txt`), 'x'.repeat(n % 977));
    }
    await swarm.shoal(['put', '-r', swarm.path('scans'), 'scans/']);
}

async function addShare(page) {
    await openDialog(page, 'files?path=docs/', 'report.pdf', 'Share', 'Create link');
    await button(page, 'Copy link').waitFor();
}

async function addServices(swarm) {
    const commands = [
        'kv put app/settings colour blue', 'kv put app/settings limits {"uploads":20,"downloads":200}',
        'kv put --lease 1h app/settings primary db-2.example.org', 'queue push resize photos/1.raw',
        'queue push resize photos/2.raw', 'key new backups', 'invite --client --name phone',
        'job key', 'job add dump --cron @daily -- pg_dump shop',
    ];
    for (const command of commands) {
        await swarm.shoal(command.split(' '));
    }
    await swarm.shoal(['queue', 'pop', 'resize', '--tries', '1', '--', 'false']).catch(() => {});
    await swarm.addClient('scanner', '--prefix', 'docs/', '--write-prefix', 'scans/');
    await swarm.addClient('laptop', '--prefix', 'photos/', '--prefix', 'docs/');
    await swarm.addClient('ci', '--allow', 'read', '--valid-for', '90d');
    for (const name of ['holder', 'waiter']) {
        swarm.spawn(name, ['lock', 'nightly', '--', 'sleep', '3600']);
    }
    for (const [address, check] of [['192.0.2.10:8080', 'true'], ['192.0.2.11:8080', 'exit 7']]) {
        swarm.spawn(address, ['service', 'register', 'shop', address, '--foreground', '--check', check]);
    }
    const hold = { count: 1500, examples: [['letters/bank.txt', 'it is missing here']] };
    const conflict = { count: 1, examples: [['budget.conflict-bens-laptop-81190853.csv', '']] };
    const laptops = [['annas-laptop', 0.05, {}], ['bens-laptop', 2, { hold, conflict }], ['kitchen', 300, {}]];
    for (const [index, [machine, hours, problems]] of laptops.entries()) {
        const time = Date.now() - hours * 3_600_000;
        const times = { last_sync_ms: time, last_success_ms: time };
        const summary = { format: 1, ...times, machine, directory: 'Family', problems };
        await swarm.shoal(['kv', 'put', 'docs/family/.shoal-sync', `5f1c09e2a7b3d40${index}`, JSON.stringify(summary)]);
    }
    fs.writeFileSync(swarm.path('list'), 'IMG_0412\nIMG_0413\nbroken\n');
    await swarm.shoal(['run', '--detach', '--name', 'thumbnails', '--each', swarm.path('list'), '--', 'sh', '-c',
        'echo "reading $1"; echo "no colour profile" >&2; echo done; test "$1" != broken', 'sh', '{}']);
    if (CAN_RUN_AGENTS) {
        await swarm.startAgent('north');
    }
}

/** Gives the charts a minute of varying load. */
async function runTraffic(swarm) {
    for (const end = Date.now() + TRAFFIC_MS; Date.now() < end;) {
        const wave = 2 + Math.sin(Date.now() / 5000);
        await swarm.put('backup/current', randomBytes(Math.round(wave * 500_000)));
        await swarm.shoal(['get', 'photos/2026/IMG_0412.jpg', '-'], { raw: true });
        await sleep(100);
    }
}

function wanted(name) {
    return new RegExp(pattern).test(name);
}

async function capture(page, state, views) {
    for (const [size, viewport] of Object.entries(SIZES)) {
        for (const colorScheme of ['light', 'dark']) {
            for (const [view, open] of Object.entries(views)) {
                const name = `${state}-${view}-${size}-${colorScheme}`;
                if (wanted(name)) {
                    await page.setViewportSize(viewport);
                    await page.emulateMedia({ colorScheme });
                    await open(page);
                    const fullPage = await dialog(page).count() === 0 && view !== 'many';
                    await page.screenshot({ path: path.join(folder, `${name}.png`), fullPage });
                    const faults = await accessibilityFaults(page);
                    console.log(name, await overflowPx(page) > 0 ? 'overflows' : '', ...faults);
                    if (view === 'upload') {
                        await button(page, 'Close').click();
                    }
                }
            }
        }
    }
}

/** The nodes pretend to have their own hosts, but notice that they share a machine. */
async function dropMachineNote(route) {
    const json = await (await route.fetch()).json();
    const { verdict } = json.status;
    verdict.reasons = verdict.reasons.filter(({ what }) => !what.includes('run on one machine'));
    await route.fulfill({ json });
}

/** The picture ends below the charts, and must show nothing of the machine that took it. */
async function captureForReadme(page, swarm) {
    const name = 'healthy-readme-wide-light';
    if (wanted(name)) {
        await page.route('**/api/overview', dropMachineNote);
        await VIEWS.overview(page);
        await runTraffic(swarm);
        await verdictIs(page, 'Healthy');
        const shown = (await page.locator('body').innerText()).split('Recent events')[0];
        assert.ok(!shown.includes(os.tmpdir()) && !shown.split(/\s+/).includes(os.hostname()), shown);
        const { y, height } = await page.locator('.charts').boundingBox();
        const clip = { x: 0, y: 0, width: WIDE.width, height: y + height + 15 };
        await page.screenshot({ path: path.join(folder, `${name}.png`), clip });
        await page.unrouteAll({ behavior: 'wait' });
    }
}

fs.mkdirSync(folder, { recursive: true });
const swarm = new Swarm();
const browser = await launchBrowser();
try {
    await swarm.open();
    await addFiles(swarm, browser);
    await addServices(swarm);
    await swarm.startDashboard();
    const page = await logIn(browser, await swarm.loginLink());
    const { overview, nodes } = VIEWS;
    await captureForReadme(page, swarm);
    await swarm.put('docs/clip.webm', await videoFile(page));
    await addShare(page);
    await addManyFiles(swarm);
    await capture(page, 'healthy', VIEWS);
    const stranger = await openPage(browser, swarm.url);
    await capture(stranger, 'healthy', { login: () => verdictIs(stranger, 'Log in to Shoal') });

    const large = await logIn(browser, await swarm.loginLink());
    await pretendLargeSwarm(large);
    await capture(large, 'large', { overview, nodes });
    await large.close();

    await swarm.stop('gamma', 'SIGKILL');
    await overview(page);
    await verdictIs(page, 'Degraded');
    await capture(page, 'degraded', VIEWS);

    await swarm.stop('beta', 'SIGKILL');
    await overview(page);
    await verdictIs(page, 'Unavailable');
    await capture(page, 'unavailable', { overview, nodes });

    await overview(page);
    await swarm.stop('alpha', 'SIGKILL');
    await capture(page, 'stale', { overview: () => verdictIs(page, 'Unknown') });
    assert.deepEqual(page.problems, []);
} finally {
    await browser.close();
    await swarm.close();
}
