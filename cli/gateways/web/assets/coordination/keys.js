/** The spaces, the keys of one space, and the failed values of a queue. */
import { api } from '../lib/api.js';
import { h, render } from '../lib/dom.js';
import { number, size, visible } from '../lib/format.js';
import { ON_DEMAND, poll } from '../lib/poll.js';
import { mayChangeSpace } from '../lib/rights.js';
import { link } from '../lib/route.js';
import { dialogFooter, openDialog } from '../ui/dialog.js';
import { searchField } from '../ui/fields.js';
import { PAGE_ROWS, Pager, pageOf } from '../ui/pager.js';
import { table, truncationNote } from '../ui/table.js';
import { reportErrors, toast } from '../ui/toast.js';
import { badge, breadcrumbs, button, lines, muted, placeholder } from '../ui/widgets.js';
import { confirmRemoveKey, editKey, isEditable } from './key_forms.js';

/** @import { Key, Page } from '../lib/types.js' */

const INTERVAL_MS = 3000;
const SHOWN_CHARACTERS_MAX = 120;
const SHOWN_LINES_MAX = 4;

/** @type {Page['mount']} */
export function mountSpaces(root, { signal }) {
    const list = placeholder();
    /** @type {Pager<number>} */
    const pager = new Pager(() => refresh());
    const search = searchField('Filter spaces', () => pager.rewind());
    root.append(
        h('header', {},
            h('h2', {}, 'Spaces'), h('div', { class: 'controls' }, search, button('Refresh', () => refresh()))),
        list);
    const refresh = poll(signal, ON_DEMAND, async () => {
        const { spaces, more } = await api.get('spaces');
        const found = spaces.filter(({ name }) => name.includes(search.value.trim()));
        const whenEmpty = spaces.length > 0
            ? 'No space matches the filter.'
            : ['There are no spaces. ', h('code', {}, 'shoal kv put'), ' creates one.'];
        render(list, pageOf(pager, found, rows => table(rows, space => space.name, whenEmpty, [
            {
                title: 'Space',
                cell: ({ name }) => h('a', { href: link('coordination', { space: name }) }, visible(name)),
            },
            { title: 'Keys', kind: 'number', cell: space => number(space.keys) },
            { title: 'Size', kind: 'number', cell: space => size(space.size) },
            { title: 'Leases', kind: 'number', cell: space => number(space.leases) },
        ])), truncationNote(more));
    });
}

/** @param {Key} key */
function valueCell({ key, value, hex }) {
    const text = value ?? hex ?? '';
    const start = text.slice(0, SHOWN_CHARACTERS_MAX).split('\n', SHOWN_LINES_MAX).join('\n').trimEnd();
    const showAll = () => openDialog(visible(key),
        h('pre', { class: 'log', tabindex: 0, role: 'group', 'aria-label': 'Value' }, text), dialogFooter('Close'));
    return [
        value === undefined && muted('hex '),
        h('code', {}, lines(start)),
        start !== text.trimEnd() && ['… ', button('Show all', showAll, 'link', key)],
    ];
}

/** @type {Page['mount']} */
export function mountKeys(root, { session, params, signal }) {
    const space = params.get('space') ?? '';
    const view = params.get('view');
    const parent = view === 'queues' ? 'Queues' : 'Spaces';
    const writable = mayChangeSpace(session, space);
    const list = placeholder();
    /** @type {Pager<string>} */
    const pager = new Pager(() => refresh());
    const search = searchField('Key starts with', () => pager.rewind());
    root.append(
        h('header', {},
            h('h2', {}, breadcrumbs([[parent, link('coordination', { view })], [space, '']])),
            h('div', { class: 'controls' },
                search, writable && button('New key', () => editKey(space, null, refresh)))),
        list);
    const refresh = poll(signal, INTERVAL_MS, async () => {
        const prefix = search.value || null;
        const { keys, next } = await api.get('keys', { space, prefix, after: pager.after, limit: PAGE_ROWS });
        const whenEmpty = prefix ? 'No key starts with this text.' : 'The space has no keys.';
        render(list, pager.around(table(keys, key => key.key, whenEmpty, [
            { title: 'Key', cell: key => [visible(key.key), ' ', key.lease !== undefined && badge('leased', 'busy')] },
            { title: 'Value', kind: 'long', cell: valueCell },
            { title: 'Revision', kind: 'number', cell: key => key.revision },
            writable && {
                title: 'Actions',
                kind: 'actions',
                cell: key => [
                    isEditable(key) && button('Edit', () => editKey(space, key, refresh), 'quiet', key.key),
                    button('Remove', () => confirmRemoveKey(space, key, refresh), 'quiet danger', key.key),
                ],
            },
        ]), next));
    });
}

/** @type {Page['mount']} */
export function mountFailedValues(root, { session, params, signal }) {
    const name = params.get('failed') ?? '';
    const space = `queue/${name}`;
    const list = placeholder();
    /** @type {Pager<string>} */
    const pager = new Pager(() => refresh());
    const queues = link('coordination', { view: 'queues' });
    root.append(
        h('header', {}, h('h2', {}, breadcrumbs([['Queues', queues], [`Failed values of ${name}`, '']]))), list);
    /** @param {Key} key */
    const retry = ({ key }) => reportErrors(() => api.post('queues/retry', { name, key })
        .then(() => toast('The value is at the end of the queue.')).finally(refresh));
    const refresh = poll(signal, INTERVAL_MS, async () => {
        const { keys, next } = await api.get('keys',
            { space, prefix: 'failed/', after: pager.after, limit: PAGE_ROWS });
        render(list, pager.around(table(keys, key => key.key, 'No value has failed.', [
            { title: 'Value', cell: valueCell },
            mayChangeSpace(session, space) && {
                title: 'Actions',
                kind: 'actions',
                cell: key => [
                    button('Retry', retry(key), 'quiet'),
                    button('Remove', () => confirmRemoveKey(space, key, refresh), 'quiet danger'),
                ],
            },
        ]), next));
    });
}
