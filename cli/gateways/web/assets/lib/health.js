/** The swarm's verdict in the header of every page, and in the title of the tab. */
import { api, loginEnded } from './api.js';
import { byId, h, render } from './dom.js';
import { repeat } from './poll.js';
import { link } from './route.js';

/** @import { Health, Tone } from './types.js' */

const INTERVAL_MS = 3000;

/** @type {Record<Health | 'unknown', {title: string, tone: Tone, meaning: string}>} */
export const VERDICTS = {
    ok: { title: 'Healthy', tone: 'good', meaning: 'Nothing needs attention.' },
    degraded: { title: 'Degraded', tone: 'warn', meaning: 'The swarm is serving, but needs attention.' },
    unavailable: { title: 'Unavailable', tone: 'bad', meaning: 'Some files cannot be read or written.' },
    unknown: { title: 'Unknown', tone: 'idle', meaning: 'The dashboard has no current verdict.' },
};

let pageTitle = '';
let healthTitle = '';

/** @param {string} title Of the page. */
export function setTitle(title) {
    pageTitle = title;
    document.title = [healthTitle, pageTitle, 'Shoal'].filter(Boolean).join(' · ');
}

/** @param {keyof VERDICTS | null} state */
function show(state) {
    const verdict = state && VERDICTS[state];
    healthTitle = verdict?.title ?? '';
    setTitle(pageTitle);
    const href = link('overview');
    render(byId('health'),
        verdict && h('a', { class: `badge ${verdict.tone}`, href, title: verdict.meaning }, verdict.title));
}

/** @param {AbortSignal} signal Fires when the login ends, or gets other rights. */
export function followHealth(signal) {
    signal.addEventListener('abort', () => show(null));
    repeat(signal, INTERVAL_MS, async () => {
        const overview = await api.get('overview', {}, loginEnded).catch(() => null);
        if (!signal.aborted) {
            show(overview && !overview.stale ? overview.status.verdict.state : 'unknown');
        }
    });
}
