/** One folder: a page of its entries, or of its removed files. */
import { api } from '../lib/api.js';
import { h, render } from '../lib/dom.js';
import { dateTime, size, visible } from '../lib/format.js';
import { ON_DEMAND, poll } from '../lib/poll.js';
import { mayChange, mayUploadTo, withBucket } from '../lib/rights.js';
import { link } from '../lib/route.js';
import { searchField, textField } from '../ui/fields.js';
import { openForm } from '../ui/form.js';
import { PAGE_ROWS, Pager } from '../ui/pager.js';
import { table } from '../ui/table.js';
import { reportErrors } from '../ui/toast.js';
import { breadcrumbs, button, pageHeader, placeholder, tabs } from '../ui/widgets.js';
import { openFile } from './details.js';
import { downloadLink, entryLabel } from './entry.js';
import { acceptDrops, pickFiles } from './picker.js';
import { confirmRemoveFolder, confirmRestoreFolder, confirmRemoveFile, restoreFile } from './removal.js';
import { onUploaded } from './uploads.js';

/** @import { Context, Session, StoredFile } from '../lib/types.js' */

/** A page of removed files may be empty although more follow. This many are skipped before the user has to page on. */
const EMPTY_PAGES_MAX = 20;

/**
 * @param {string} prefix
 * @param {boolean} removed
 * @param {string | undefined} after
 */
async function loadPage(prefix, removed, after) {
    let page = await api.get('files', { prefix, removed, after, limit: PAGE_ROWS });
    for (let skipped = 0; page.files.length === 0 && page.next !== null && skipped < EMPTY_PAGES_MAX; skipped++) {
        page = await api.get('files', { prefix, removed, after: page.next, limit: PAGE_ROWS });
    }
    return { files: page.files.map(file => ({ ...file, name: withBucket(file.name) })), next: page.next };
}

/** @param {string} folder */
function trail(folder) {
    const parts = folder.slice(0, -1).split('/');
    return breadcrumbs([['Files', link('files')], ...parts.map((part, index) =>
        /** @type {[string, string]} */ ([part, link('files', { path: `${parts.slice(0, index + 1).join('/')}/` })]))]);
}

/** @param {string} folder */
function newFolder(folder) {
    openForm({
        title: 'New folder',
        body: textField('name', 'Name', { required: true, hint: 'The folder is kept once it holds a file.' }),
        confirm: 'Open',
        submit: async ({ name }) => {
            location.hash = link('files', { path: folder + name.replace(/^\/+|\/+$/g, '') });
        },
    });
}

/**
 * @param {Session} session
 * @param {string} folder
 * @param {boolean} removed
 * @param {() => void} onChange
 * @returns {import('../ui/table.js').Column<StoredFile>[]}
 */
function columns(session, folder, removed, onChange) {
    /** @param {StoredFile} file */
    const isFolder = file => file.name.endsWith('/');
    /** @param {StoredFile} file */
    const nameCell = file => {
        const shown = file.name.slice(folder.length);
        if (isFolder(file)) {
            const label = entryLabel('folder', shown.slice(0, -1) || '/');
            return removed ? label : h('a', { href: link('files', { path: file.name }) }, label);
        }
        const open = () => openFile(session, file.name, onChange);
        return h('button', { type: 'button', class: 'link', onclick: open }, entryLabel('file', shown));
    };
    /** @param {StoredFile} file */
    const actions = file => {
        const { name } = file;
        const shown = name.slice(folder.length);
        const allowed = mayChange(session, name);
        if (removed) {
            return allowed && button('Restore', reportErrors(() => restoreFile(name, onChange)), 'quiet', shown);
        }
        const remove = isFolder(file)
            ? () => confirmRemoveFolder(name, onChange)
            : () => confirmRemoveFile(name, onChange);
        return [!isFolder(file) && downloadLink(name), allowed && button('Remove', remove, 'quiet danger', shown)];
    };
    return [
        { title: 'Name', cell: nameCell },
        { title: 'Size', kind: 'number', cell: file => !isFolder(file) && size(file.size) },
        { title: 'Modified', kind: 'time', cell: file => !isFolder(file) && dateTime(file.modified) },
        { title: 'Actions', kind: 'actions', cell: actions },
    ];
}

/**
 * @param {HTMLElement} root
 * @param {Context} context
 * @param {string} folder It ends with a slash.
 */
export function mountFolder(root, { session, params, signal }, folder) {
    const removed = params.has('removed');
    const uploads = !removed && mayUploadTo(session, folder);
    const list = placeholder();
    /** @type {Pager<string>} */
    const pager = new Pager(() => refresh());
    const search = searchField('Name starts with', () => pager.rewind());
    const restoreAll = () => confirmRestoreFolder(folder + search.value, refresh);
    root.append(
        pageHeader(trail(folder),
            uploads && [
                button('New folder', () => newFolder(folder)),
                button('Upload folder', () => pickFiles(folder, true)),
                button('Upload files', () => pickFiles(folder, false), 'primary'),
            ],
            removed && mayChange(session, folder) && button('Restore all', restoreAll)),
        h('section', { class: 'card files' },
            h('header', {},
                tabs([
                    ['Current', link('files', { path: folder }), !removed],
                    ['Removed', link('files', { path: folder, removed: 1 }), removed],
                ]),
                h('div', { class: 'controls' }, search, button('Refresh', () => refresh()))),
            list));

    const refresh = poll(signal, ON_DEMAND, async () => {
        const typed = search.value;
        const { files, next } = await loadPage(folder + typed, removed, pager.after);
        const whenEmpty = next !== null ? 'This page has no entries, but more pages follow.'
            : typed !== '' ? `No name starts with “${visible(typed)}”.`
                : removed ? 'No removed file can be restored here.'
                    : `This folder is empty.${uploads ? ' Drop files or folders here to upload them.' : ''}`;
        // A folder that `put -r` has stored has an entry for its own metadata.
        const entries = files.filter(file => file.name !== folder);
        render(list,
            table(entries, file => file.name, whenEmpty, columns(session, folder, removed, refresh)),
            pager.controls(next));
    });
    onUploaded(refresh, signal);
    if (uploads) {
        acceptDrops(folder, signal);
    }
}
