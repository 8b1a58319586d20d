/** Creates, lists and revokes share links. */
import { api } from '../lib/api.js';
import { h, render } from '../lib/dom.js';
import { dateTime, visible } from '../lib/format.js';
import { ON_DEMAND, poll } from '../lib/poll.js';
import { mayChangeAnything } from '../lib/rights.js';
import { link } from '../lib/route.js';
import { textField } from '../ui/fields.js';
import { openForm } from '../ui/form.js';
import { PAGE_ROWS, Pager } from '../ui/pager.js';
import { showSecrets } from '../ui/secret.js';
import { table } from '../ui/table.js';
import { breadcrumbs, button, pageHeader, placeholder } from '../ui/widgets.js';
import { baseName } from './entry.js';

/** @import { Page, Share } from '../lib/types.js' */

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
        body: h('p', {}, 'Nobody can start a download with this link afterwards.'),
        confirm: 'Revoke',
        danger: true,
        submit: () => api.delete('shares', { id }).then(onChange),
    });
}

/** @type {Page['mount']} */
export function mountShares(root, { session, signal }) {
    const list = placeholder();
    /** @type {Pager<string>} */
    const pager = new Pager(() => refresh());
    root.append(
        pageHeader(breadcrumbs([['Files', link('files')], ['Share links', '']]), button('Refresh', () => refresh())),
        h('section', { class: 'card' }, list));
    const refresh = poll(signal, ON_DEMAND, async () => {
        const { shares, next } = await api.get('shares', { after: pager.after, limit: PAGE_ROWS });
        render(list, pager.around(table(shares, row => row.id, 'There are no share links.', [
            { title: 'File', cell: row => visible(row.name) },
            { title: 'Created by', cell: row => visible(row.created_by) },
            { title: 'Created', kind: 'time', cell: row => dateTime(row.created) },
            { title: 'Expires', kind: 'time', cell: row => dateTime(row.expires) },
            {
                title: 'Actions',
                kind: 'actions',
                cell: row => [
                    button('Show link', () => showLink(row), 'quiet', row.name),
                    mayChangeAnything(session)
                    && button('Revoke', () => confirmRevoke(row, refresh), 'quiet danger', row.name),
                ],
            },
        ]), next));
    });
}
