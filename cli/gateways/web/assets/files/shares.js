/** Creates, lists and revokes share links. */
import { api } from '../lib/api.js';
import { h, render } from '../lib/dom.js';
import { dateTime, sentence, visible } from '../lib/format.js';
import { poll } from '../lib/poll.js';
import { mayChangeAnything } from '../lib/rights.js';
import { link } from '../lib/route.js';
import { textField } from '../ui/fields.js';
import { openForm, openWhenRead } from '../ui/form.js';
import { PAGE_ROWS, Pager } from '../ui/pager.js';
import { showSecrets } from '../ui/secret.js';
import { table } from '../ui/table.js';
import { badge, breadcrumbs, button, muted, pageHeader, placeholder } from '../ui/widgets.js';
import { baseName } from './entry.js';

/** @import { Page, Share } from '../lib/types.js' */
/** @typedef {{label: string, tone: import('../lib/types.js').Tone, cause?: string}} LinkState */

const INTERVAL_MS = 30_000;
const PARALLEL_CHECKS = 3;
const LOOPBACK = /^(127\.[\d.]+|0\.0\.0\.0|\[::1?\]|(.*\.)?localhost\.?)$/;

/** @param {{url: string, expires: string}} share */
function showLink({ url, expires }) {
    const { hostname } = new URL(url);
    showSecrets('Share link', `The link works until ${dateTime(expires)}, or until the file is changed.`, { Link: url },
        LOOPBACK.test(hostname) && h('p', { class: 'dry-run warn' },
            h('strong', {}, `${hostname} is a loopback address.`),
            ' The link works only on this machine. Open the dashboard at an address that the recipient can reach, '
            + 'and copy the link from Share links there.'));
}

/** @param {string} name */
export function share(name) {
    openForm({
        title: `Share ${visible(baseName(name))}`,
        body: [
            h('p', {}, 'Anyone who has the link and can reach this dashboard can download the file.'),
            textField('expires', 'The link expires after', { value: '1d', required: true, hint: 'At most 30d' }),
        ],
        confirm: 'Create link',
        submit: async (values, close) => {
            const created = await api.post('share', { name, expires: values.expires });
            close();
            showLink(created);
        },
    });
}

/**
 * @param {Share} share
 * @param {() => void} onChange
 */
function confirmRevoke({ id, name }, onChange) {
    openForm({
        title: `Revoke the link to ${visible(baseName(name))}`,
        body: h('p', {}, 'This link then starts no more downloads.'),
        confirm: 'Revoke',
        danger: true,
        submit: () => api.delete('shares', { id }).then(onChange),
    });
}

/**
 * Tries the link, because no list could repeat all the checks of a download. Only a dead one is fetched, for its cause.
 * @param {Share} share
 * @param {AbortSignal} signal
 * @returns {Promise<LinkState>}
 */
async function checkLink({ url }, signal) {
    const address = `share${new URL(url).search}`;
    try {
        const { ok, status } = await fetch(address, { method: 'HEAD', signal });
        if (ok) {
            return { label: 'works', tone: 'good' };
        }
        if (status < 500) {
            const refusal = await fetch(address, { headers: { Range: 'bytes=0-0' }, signal });
            return { label: 'dead', tone: 'bad', cause: refusal.ok ? '' : await refusal.text() };
        }
    } catch {
        // The dashboard does not respond, which its banner reports.
    }
    return { label: 'unknown', tone: 'idle' };
}

/** @param {LinkState | undefined} state */
function stateCell(state) {
    return state ? [badge(state.label, state.tone), state.cause && h('small', {}, sentence(state.cause))]
        : muted('checking…');
}

/**
 * @param {Share} share
 * @param {AbortSignal} signal
 */
function showIfAlive(share, signal) {
    const check = async () => {
        const { label, cause } = await checkLink(share, signal);
        if (label === 'dead') {
            throw new Error(`this link is dead: ${cause}`);
        }
    };
    openWhenRead('Share link', check, () => showLink(share));
}

/** @type {Page['mount']} */
export function mountShares(root, { session, signal }) {
    const list = placeholder();
    /** @type {Pager<string>} */
    const pager = new Pager(() => refresh());
    root.append(
        pageHeader(breadcrumbs([['Files', link('files')], ['Share links', '']]), button('Refresh', () => refresh())),
        h('section', { class: 'card' }, list));

    /** @type {import('../lib/types.js').Reads['shares']} */
    let page;
    /** @type {Map<string, LinkState>} */
    const states = new Map();
    const draw = () => render(list, pager.around(table(page.shares, row => row.id, 'There are no share links.', [
        { title: 'File', cell: row => visible(row.name) },
        { title: 'State', kind: 'long', cell: row => stateCell(states.get(row.id)) },
        { title: 'Created by', cell: row => visible(row.created_by) },
        { title: 'Created', kind: 'time', cell: row => dateTime(row.created) },
        { title: 'Expires', kind: 'time', cell: row => dateTime(row.expires) },
        {
            title: 'Actions',
            kind: 'actions',
            cell: row => [
                states.get(row.id)?.label !== 'dead'
                && button('Show link', () => showIfAlive(row, signal), 'quiet', row.name),
                mayChangeAnything(session)
                && button('Revoke', () => confirmRevoke(row, refresh), 'quiet danger', row.name),
            ],
        },
    ]), page.next));
    /** @param {typeof page} checked The checks end with the next update. */
    const checkLinks = checked => {
        const shared = checked.shares.values();
        Array.from({ length: PARALLEL_CHECKS }).forEach(async () => {
            for (const share of shared) {
                if (page !== checked || signal.aborted) {
                    return;
                }
                states.set(share.id, await checkLink(share, signal));
                draw();
            }
        });
    };
    const refresh = poll(signal, INTERVAL_MS, async () => {
        page = await api.get('shares', { after: pager.after, limit: PAGE_ROWS });
        draw();
        checkLinks(page);
    });
}
