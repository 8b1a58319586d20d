/** The swarm's verdict in the header of every page, and in the title of the tab. */
import { api } from './api.js';
import { byId, h, render } from './dom.js';
import { link } from './route.js';

/** @import { Health, Tone } from './types.js' */

const INTERVAL_MS = 3000;
/** The title is all that a hidden tab shows. */
const HIDDEN_INTERVAL_MS = 30_000;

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

/** @param {AbortSignal} signal Fires at the logout. */
export function followHealth(signal) {
    let timer = 0;
    async function update() {
        const overview = await api.get('overview').catch(() => null);
        clearTimeout(timer);
        if (!signal.aborted) {
            show(overview && !overview.stale ? overview.status.verdict.state : 'unknown');
            timer = setTimeout(update, document.hidden ? HIDDEN_INTERVAL_MS : INTERVAL_MS);
        }
    }
    document.addEventListener('visibilitychange', () => document.hidden || update(), { signal });
    signal.addEventListener('abort', () => {
        clearTimeout(timer);
        show(null);
    });
    update();
}
