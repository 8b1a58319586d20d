/** The entry point: loads the session, draws the navigation, and mounts the page that the address names. */
import { forgetRemoval, keepRemovalOf } from './files/last_removal.js';
import { endReadsWith, hasCode, logOut, loginEnded } from './lib/api.js';
import { byId, h, render } from './lib/dom.js';
import { errorText, sentence } from './lib/format.js';
import { checkOutage, markFresh, markStale } from './lib/freshness.js';
import { followHealth, setTitle } from './lib/health.js';
import { repeat } from './lib/poll.js';
import { isAdmin, mayChangeAnything, seesJobs, seesSwarm } from './lib/rights.js';
import { currentRoute, link } from './lib/route.js';
import { endLoginInAllTabs, followSession } from './lib/session.js';
import { loginPage } from './login.js';
import { closeDialogs } from './ui/dialog.js';
import { toast } from './ui/toast.js';
import { button, empty, pageHeader } from './ui/widgets.js';

/** @import { Page, Session } from './lib/types.js' */

const OUTAGE_INTERVAL_MS = 1000;

const anyone = () => true;
/** @param {Session} session */
const isClient = session => !session.s3_key;

/** @type {{name: string, title: string, allowed: (session: Session) => boolean, load: () => Promise<Page>}[]} */
const PAGES = [
    { name: 'overview', title: 'Overview', allowed: seesSwarm, load: () => import('./overview/page.js') },
    { name: 'nodes', title: 'Nodes', allowed: seesSwarm, load: () => import('./nodes/page.js') },
    { name: 'files', title: 'Files', allowed: anyone, load: () => import('./files/page.js') },
    { name: 'sync', title: 'Sync', allowed: isClient, load: () => import('./sync/page.js') },
    { name: 'coordination', title: 'Coordination', allowed: isClient, load: () => import('./coordination/page.js') },
    { name: 'jobs', title: 'Jobs', allowed: seesJobs, load: () => import('./jobs/page.js') },
    { name: 'access', title: 'Access', allowed: isAdmin, load: () => import('./access/page.js') },
];

const root = byId('page');
let mounted = new AbortController();
/** @type {AbortController | undefined} Fires when the shown rights no longer hold. */
let shownRights;

function unmount() {
    mounted.abort();
    mounted = new AbortController();
    endReadsWith(mounted.signal);
    closeDialogs();
    markFresh();
    root.replaceChildren();
}

/** @param {Session} session */
async function showPage(session) {
    unmount();
    const { signal } = mounted;
    const { name, params } = currentRoute();
    const pages = PAGES.filter(page => page.allowed(session));
    const current = name === '' ? pages[0] : pages.find(page => page.name === name);
    render(byId('navigation'), pages.map(page =>
        h('a', { href: link(page.name), 'aria-current': page === current && 'page' }, page.title)));
    setTitle(current?.title ?? '');
    if (!current) {
        render(root, pageHeader('Not found'), empty('This page does not exist, or your login may not open it.'));
        return;
    }
    try {
        const page = await current.load();
        if (!signal.aborted) {
            page.mount(root, { session, params, signal });
        }
    } catch (error) {
        markStale(`${errorText(error)}; reload the page`, null);
    }
}

/** A document serves one login, so the next one loads it anew. */
function showLogin() {
    render(root, loginPage(async () => location.reload()));
    root.focus();
}

/** The next user of this browser must not see the names of the previous one's files. A link that was opened stays. */
function clearScreen() {
    window.onhashchange = null;
    if (shownRights) {
        shownRights.abort();
        history.replaceState(null, '', location.pathname);
    }
    forgetRemoval();
    unmount();
    setTitle('Log in');
    ['navigation', 'account', 'toasts'].forEach(id => render(byId(id)));
    showLogin();
}

async function leave() {
    endLoginInAllTabs();
    render(root, empty('Logging out…'));
    try {
        await logOut();
    } catch (error) {
        if (hasCode(error, 'UNREACHABLE', 'DENIED')) {
            toast('This browser is still logged in, because the dashboard has not taken the logout. '
                + 'Reload the page, and log out again.', { failed: true });
        } else if (!hasCode(error, 'AUTH')) {
            toast(sentence(errorText(error)), { failed: true });
        }
    }
    showLogin();
}

/** @param {Session} session */
function showAccount(session) {
    const access = session.access !== 'read' ? session.access : mayChangeAnything(session) ? 'limited' : 'read-only';
    render(byId('account'),
        h('span', { class: 'muted clip', title: session.prefixes.join(', ') },
            `${session.name} · ${session.s3_key ? 'S3 key' : access}`),
        button('Log out', leave, 'quiet'));
}

/** @param {Session} session */
function showSession(session) {
    shownRights?.abort();
    shownRights = new AbortController();
    keepRemovalOf(session);
    showAccount(session);
    if (seesSwarm(session)) {
        followHealth(shownRights.signal);
    }
    window.onhashchange = () => {
        window.scrollTo(0, 0);
        root.focus({ preventScroll: true });
        showPage(session);
    };
    showPage(session);
}

loginEnded.addEventListener('abort', clearScreen);
repeat(new AbortController().signal, OUTAGE_INTERVAL_MS, checkOutage);
followSession(showSession);
