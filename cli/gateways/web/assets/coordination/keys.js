/** The spaces, and the keys of one space. */
import { api } from '../lib/api.js';
import { h, render } from '../lib/dom.js';
import { number, size, visible } from '../lib/format.js';
import { ON_DEMAND, poll } from '../lib/poll.js';
import { link } from '../lib/route.js';
import { dialogFooter, openDialog } from '../ui/dialog.js';
import { searchField } from '../ui/fields.js';
import { PAGE_ROWS, Pager, pageOf } from '../ui/pager.js';
import { table, truncationNote } from '../ui/table.js';
import { badge, breadcrumbs, button, muted, placeholder } from '../ui/widgets.js';

/** @import { Key, Page } from '../lib/types.js' */

const INTERVAL_MS = 3000;
const SHOWN_CHARACTERS_MAX = 120;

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
        const { rows, controls } = pageOf(pager, spaces.filter(({ name }) => name.includes(search.value.trim())));
        const whenEmpty = spaces.length > 0
            ? 'No space matches the filter.'
            : ['There are no spaces. ', h('code', {}, 'shoal kv put'), ' creates one.'];
        render(list, table(rows, space => space.name, whenEmpty, [
            {
                title: 'Space',
                cell: ({ name }) => h('a', { href: link('coordination', { space: name }) }, visible(name)),
            },
            { title: 'Keys', kind: 'number', cell: space => number(space.keys) },
            { title: 'Size', kind: 'number', cell: space => size(space.size) },
            { title: 'Leases', kind: 'number', cell: space => number(space.leases) },
        ]), controls, truncationNote(more));
    });
}

/** @param {Key} key */
function valueCell({ key, value, hex }) {
    const text = value ?? hex ?? '';
    const showAll = () => openDialog(visible(key), h('pre', { class: 'log' }, text), dialogFooter('Close'));
    return [
        value === undefined && muted('hex '),
        h('code', {}, visible(text.slice(0, SHOWN_CHARACTERS_MAX))),
        text.length > SHOWN_CHARACTERS_MAX && ['… ', button('Show all', showAll, 'link', key)],
    ];
}

/** @type {Page['mount']} */
export function mountKeys(root, { params, signal }) {
    const space = params.get('space') ?? '';
    const list = placeholder();
    /** @type {Pager<string>} */
    const pager = new Pager(() => refresh());
    const search = searchField('Key starts with', () => pager.rewind());
    root.append(
        h('header', {},
            h('h2', {}, breadcrumbs([['Spaces', link('coordination')], [space, '']])),
            h('div', { class: 'controls' }, search)),
        list);
    const refresh = poll(signal, INTERVAL_MS, async () => {
        const prefix = search.value || null;
        const { keys, next } = await api.get('keys', { space, prefix, after: pager.after, limit: PAGE_ROWS });
        render(list, table(keys, key => key.key, prefix ? 'No key starts with this text.' : 'The space has no keys.', [
            { title: 'Key', cell: key => [visible(key.key), ' ', key.lease !== undefined && badge('leased', 'busy')] },
            { title: 'Value', kind: 'long', cell: valueCell },
            { title: 'Revision', kind: 'number', cell: key => key.revision },
        ]), pager.controls(next));
    });
}
