/** The banner that reports stale data. While it shows, the style sheets fade the page. */
import { byId, h, render } from './dom.js';
import { clock, sentence } from './format.js';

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
        h('strong', {}, readAtMs === null ? 'Cannot load this page.' : `Stale data from ${clock(readAtMs)}.`),
        ' ', sentence(cause));
}
