/** The entry point: loads the session, draws the navigation, and mounts the page that the address names. */
import { rememberRemoval } from './files/last_removal.js';
import { api, hasCode, onLogout, startSession } from './lib/api.js';
import { byId, h, render } from './lib/dom.js';
import { errorText } from './lib/format.js';
import { markFresh, markStale } from './lib/freshness.js';
import { followHealth, setTitle } from './lib/health.js';
import { isAdmin, mayChangeAnything, seesSwarm } from './lib/rights.js';
import { currentRoute, link } from './lib/route.js';
import { loginPage } from './login.js';
import { closeDialogs } from './ui/dialog.js';
import { reportErrors } from './ui/toast.js';
import { button, empty, pageHeader } from './ui/widgets.js';

/** @import { Page, Session } from './lib/types.js' */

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
    { name: 'jobs', title: 'Jobs', allowed: isClient, load: () => import('./jobs/page.js') },
    { name: 'access', title: 'Access', allowed: isAdmin, load: () => import('./access/page.js') },
];

const root = byId('page');
let mounted = new AbortController();
/** @type {AbortController | undefined} */
let loggedIn;

function unmount() {
    mounted.abort();
    mounted = new AbortController();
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

/** The next user of this browser must not see the names of the previous one's files, so a login loads the page anew. */
function showLogin() {
    window.onhashchange = null;
    onLogout(() => {});
    loggedIn?.abort();
    rememberRemoval([]);
    unmount();
    setTitle('Log in');
    render(byId('navigation'));
    render(byId('account'));
    render(root, loginPage(async () => location.reload()));
}

/** @param {Session} session */
function showAccount(session) {
    const logOut = () => api.delete('session').then(showLogin, error => {
        if (!hasCode(error, 'UNREACHABLE')) {
            showLogin();
        }
        throw error;
    });
    const access = session.access !== 'read' ? session.access : mayChangeAnything(session) ? 'limited' : 'read-only';
    render(byId('account'),
        h('span', { class: 'muted clip', title: session.prefixes.join(', ') },
            `${session.name} · ${session.s3_key ? 'S3 key' : access}`),
        button('Log out', reportErrors(logOut), 'quiet'));
}

try {
    const session = await startSession();
    loggedIn = new AbortController();
    onLogout(showLogin);
    showAccount(session);
    if (seesSwarm(session)) {
        followHealth(loggedIn.signal);
    }
    window.onhashchange = () => {
        window.scrollTo(0, 0);
        root.focus({ preventScroll: true });
        showPage(session);
    };
    await showPage(session);
} catch (error) {
    hasCode(error, 'AUTH') ? showLogin() : markStale(`${errorText(error)}; reload the page`, null);
}
