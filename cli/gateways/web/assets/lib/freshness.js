/** The banners that report an outage and stale data. While data is stale, the style sheets fade the page. */
import { NO_RESPONSE } from './api.js';
import { byId, h, render } from './dom.js';
import { clock, sentence } from './format.js';
import { withCommands } from './remedy.js';

const OUTAGE_TIMEOUT_MS = 10_000;

export function markFresh() {
    document.body.classList.remove('stale');
    byId('stale').hidden = true;
}

/**
 * @param {string} cause
 * @param {number | null} readAtMs The time of the data on the page, or null if there is none.
 */
export function markStale(cause, readAtMs) {
    const banner = byId('stale');
    document.body.classList.toggle('stale', readAtMs !== null);
    banner.hidden = false;
    render(banner,
        h('strong', {}, readAtMs === null ? 'This page has not loaded.' : `Stale data from ${clock(readAtMs)}.`),
        ' ', h('span', { class: 'cause' }, sentence(cause)));
}

/** Shows why requests wait, long before they fail. The route needs neither a login nor a node. */
export async function checkOutage() {
    const signal = AbortSignal.timeout(OUTAGE_TIMEOUT_MS);
    const response = await fetch('healthz?swarm=1', { signal }).catch(() => null);
    const isOfDashboard = response?.headers.get('Content-Type')?.startsWith('text/plain');
    const text = isOfDashboard ? await response?.text().catch(() => null) : null;
    const banner = byId('outage');
    banner.hidden = Boolean(response?.ok);
    render(banner, !banner.hidden && withCommands(text ?? NO_RESPONSE));
}
