/** The entry point: loads the session, draws the navigation, and mounts the page that the address names. */
import { api, onLogout, startSession } from './lib/api.js';
import { byId, h, render } from './lib/dom.js';
import { errorText } from './lib/format.js';
import { markFresh, markStale } from './lib/freshness.js';
import { isAdmin, seesSwarm } from './lib/rights.js';
import { currentRoute, link } from './lib/route.js';
import { closeDialogs } from './ui/dialog.js';
import { reportErrors } from './ui/toast.js';
import { button, empty } from './ui/widgets.js';

/** @import { Page, Session } from './lib/types.js' */

const anyone = () => true;

/** @type {{name: string, title: string, allowed: (session: Session) => boolean, load: () => Promise<Page>}[]} */
const PAGES = [
    { name: 'overview', title: 'Overview', allowed: seesSwarm, load: () => import('./overview/page.js') },
    { name: 'nodes', title: 'Nodes', allowed: seesSwarm, load: () => import('./nodes/page.js') },
    { name: 'files', title: 'Files', allowed: anyone, load: () => import('./files/page.js') },
    { name: 'coordination', title: 'Coordination', allowed: anyone, load: () => import('./coordination/page.js') },
    { name: 'jobs', title: 'Jobs', allowed: anyone, load: () => import('./jobs/page.js') },
    { name: 'access', title: 'Access', allowed: isAdmin, load: () => import('./access/page.js') },
];

const root = byId('page');
let mounted = new AbortController();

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
    document.title = current ? `${current.title} · Shoal` : 'Shoal';
    if (!current) {
        render(root, empty('This page does not exist, or your login may not open it.'));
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

function showLoggedOut() {
    window.onhashchange = null;
    unmount();
    render(byId('navigation'));
    render(byId('account'));
    render(root, h('section', { class: 'card notice' },
        h('h1', {}, 'You are logged out'),
        h('p', {}, 'Run ', h('code', {}, 'shoal web login'), ' and open the link that it prints.')));
}

/** @param {Session} session */
function showAccount(session) {
    const logOut = async () => {
        await api.delete('session');
        showLoggedOut();
    };
    const access = session.access === 'read' ? 'read-only' : session.access;
    render(byId('account'),
        h('span', { class: 'muted clip', title: session.prefixes.join(', ') }, `${session.name} · ${access}`),
        button('Log out', reportErrors(logOut), 'quiet'));
}

try {
    const session = await startSession();
    onLogout(showLoggedOut);
    showAccount(session);
    window.onhashchange = () => {
        window.scrollTo(0, 0);
        root.focus({ preventScroll: true });
        showPage(session);
    };
    await showPage(session);
} catch (error) {
    markStale(`${errorText(error)}; reload the page`, null);
}
