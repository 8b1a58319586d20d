/** The entries of a folder: sorted, in pages, and with a selection. The order and the page are in the address. */
import { apiUrl } from '../lib/api.js';
import { h, render } from '../lib/dom.js';
import { count, dateTime, number, size, visible } from '../lib/format.js';
import { mayChange, mayChangeAnything } from '../lib/rights.js';
import { currentRoute, link, updateRoute } from '../lib/route.js';
import { PAGE_ROWS, paged } from '../ui/pager.js';
import { table } from '../ui/table.js';
import { reportErrors } from '../ui/toast.js';
import { button, muted, placeholder } from '../ui/widgets.js';
import { openFile } from './details.js';
import { downloadAttributes, downloadLink, entryLabel, isFolder } from './entry.js';
import { confirmErasure } from './erasure.js';
import { confirmRemoval, restoreFiles } from './removal.js';
import { timeLeft } from './retention.js';
import { askDestination, askNewName } from './transfer.js';

/** @import { Child } from '../lib/dom.js' */
/** @import { Bucket, Session, StoredFile } from '../lib/types.js' */
/** @typedef {'current' | 'removed' | 'replaced'} Listed */

/** The dashboard and common proxies refuse a much longer address. */
const ADDRESS_MAX = 8000;

const TIME_TITLES = { current: 'Modified', removed: 'Removed', replaced: 'Replaced' };

const byName = new Intl.Collator('en', { numeric: true }).compare;

/** @param {StoredFile} file */
function timeOf({ removed, ended, changed, modified }) {
    return removed ?? ended ?? changed ?? modified ?? '';
}

/** @type {Record<string, ((a: StoredFile, b: StoredFile) => number) | undefined>} Folders have no size and no time. */
const ORDERS = {
    size: (a, b) => (a.size ?? 0) - (b.size ?? 0),
    time: (a, b) => Number(timeOf(a) > timeOf(b)) - Number(timeOf(a) < timeOf(b)),
};

export class EntryList {
    element = placeholder();

    #view;
    /** @type {StoredFile[]} */
    #entries = [];
    /** `show` sets it before anything is drawn. */
    #bucket = /** @type {Bucket} */ ({});
    /** @type {Child} */
    #whenEmpty;
    /** @type {Set<string>} */
    #selected = new Set();

    /** @param {{session: Session, folder: string, listed: Listed, onChange: () => void}} view */
    constructor(view) {
        this.#view = view;
    }

    /**
     * @param {StoredFile[]} entries
     * @param {Bucket} bucket
     * @param {Child} whenEmpty
     */
    show(entries, bucket, whenEmpty) {
        this.#entries = entries;
        this.#bucket = bucket;
        this.#whenEmpty = whenEmpty;
        this.#selected = new Set(entries.map(({ name }) => name).filter(name => this.#selected.has(name)));
        this.#sort();
    }

    /** A column's name, after "-" for the descending order. */
    get #order() {
        return currentRoute().params.get('sort') ?? (this.#view.listed === 'current' ? 'name' : '-time');
    }

    #sort() {
        const sign = this.#order.startsWith('-') ? -1 : 1;
        const compare = ORDERS[this.#order.replace('-', '')];
        this.#entries.sort((a, b) => Number(isFolder(b.name)) - Number(isFolder(a.name))
            || (compare ? sign * compare(a, b) || byName(a.name, b.name) : sign * byName(a.name, b.name)));
        this.#draw();
    }

    /** @param {string} column */
    #sorting(column) {
        const order = this.#order;
        return {
            direction: order === column ? /** @type {const} */ ('ascending')
                : order === `-${column}` && /** @type {const} */ ('descending'),
            onclick: () => {
                updateRoute({ sort: order === column ? `-${column}` : column, page: null }, false);
                this.#sort();
            },
        };
    }

    /**
     * @param {string} label
     * @param {StoredFile[]} entries
     */
    #checkbox(label, entries) {
        const checked = entries.every(({ name }) => this.#selected.has(name));
        const onclick = () => {
            entries.forEach(({ name }) => checked ? this.#selected.delete(name) : this.#selected.add(name));
            this.#draw();
        };
        return h('input', { type: 'checkbox', checked, 'aria-label': label, onclick });
    }

    /** @param {StoredFile[]} chosen */
    #zipLink(chosen) {
        const { folder } = this.#view;
        const only = JSON.stringify(chosen.map(({ name }) => name.slice(folder.length)));
        const isAll = chosen.length === this.#entries.length && !currentRoute().params.has('search');
        const href = apiUrl('zip', { prefix: folder, only: isAll && only.length > ADDRESS_MAX / 3 ? null : only });
        return href.length <= ADDRESS_MAX
            ? h('a', { class: 'button', ...downloadAttributes(href) }, 'Download zip')
            : muted('Too many for one zip file');
    }

    /** @param {StoredFile[]} entries */
    #mayChange(entries) {
        return entries.every(({ name }) => mayChange(this.#view.session, name, this.#bucket));
    }

    /**
     * @param {StoredFile[]} chosen Old versions.
     * @param {string} [subject] The name in their row, if these are the buttons of a row.
     */
    #recoveryActions(chosen, subject) {
        const { session, listed, onChange } = this.#view;
        const removed = listed === 'removed';
        const style = subject ? 'quiet' : '';
        const erase = () => confirmErasure(chosen, removed, onChange);
        return !this.#mayChange(chosen) ? [] : [
            removed && button('Restore', reportErrors(() => restoreFiles(chosen, onChange)), style, subject),
            !session.s3_key && button('Delete permanently', erase, `${style} danger`, subject),
        ];
    }

    /** @param {StoredFile[]} chosen */
    #selectionActions(chosen) {
        const { session, folder, listed, onChange } = this.#view;
        const writable = this.#mayChange(chosen);
        if (listed !== 'current') {
            return this.#recoveryActions(chosen);
        }
        return [
            this.#zipLink(chosen),
            writable && chosen.length === 1 && button('Rename', () => askNewName(folder, chosen[0], onChange)),
            writable && button('Move', () => askDestination('move', folder, chosen, onChange)),
            mayChangeAnything(session) && button('Copy', () => askDestination('copy', folder, chosen, onChange)),
            writable && button('Remove', () => confirmRemoval(session, chosen, onChange), 'danger'),
        ];
    }

    #toolbar() {
        const all = this.#entries;
        const chosen = all.filter(({ name }) => this.#selected.has(name));
        const summary = chosen.length > 0 ? `${number(chosen.length)} selected` : count(all.length, 'item');
        return h('div', { class: 'controls selection' }, all.length > 0 && [
            h('label', { class: 'check' }, this.#checkbox('Select all', all), summary),
            ...chosen.length > 0 ? this.#selectionActions(chosen) : [],
        ]);
    }

    /** @param {StoredFile} file */
    #nameCell(file) {
        const { session, folder, listed, onChange } = this.#view;
        const shown = file.name.slice(folder.length);
        const label = isFolder(shown) ? entryLabel('folder', shown.slice(0, -1) || '/') : entryLabel('file', shown);
        const open = () => openFile(session, file.name, onChange);
        return h('div', { class: 'check' }, this.#checkbox(`Select ${visible(shown)}`, [file]),
            !isFolder(shown) ? h('button', { type: 'button', class: 'link', onclick: open }, label)
                : listed !== 'current' ? label : h('a', { href: link('files', { path: file.name }) }, label));
    }

    /** @param {StoredFile} file */
    #rowActions(file) {
        const { session, folder, listed, onChange } = this.#view;
        const shown = file.name.slice(folder.length);
        if (listed !== 'current') {
            const download = !isFolder(shown) && downloadLink(file.name, file.version);
            return [download, ...this.#recoveryActions([file], shown)];
        }
        const remove = () => confirmRemoval(session, [file], onChange);
        return [downloadLink(file.name), this.#mayChange([file]) && button('Remove', remove, 'quiet danger', shown)];
    }

    #draw() {
        const pages = Math.max(Math.ceil(this.#entries.length / PAGE_ROWS), 1);
        const page = Math.min(Math.max(Math.trunc(Number(currentRoute().params.get('page'))) || 1, 1), pages);
        /** @param {number} to */
        const turn = to => to >= 1 && to <= pages && (() => {
            updateRoute({ page: to }, true);
            this.#draw();
        });
        const rows = this.#entries.slice((page - 1) * PAGE_ROWS, page * PAGE_ROWS);
        render(this.element, this.#toolbar(), paged(table(rows, file => file.name, this.#whenEmpty, [
            { title: 'Name', sort: this.#sorting('name'), cell: file => this.#nameCell(file) },
            {
                title: 'Size',
                kind: 'number',
                sort: this.#sorting('size'),
                cell: file => !isFolder(file.name) && size(file.size),
            },
            {
                title: TIME_TITLES[this.#view.listed],
                kind: 'time',
                sort: this.#sorting('time'),
                cell: file => timeOf(file) && dateTime(timeOf(file)),
            },
            this.#view.listed !== 'current'
            && { title: 'Time left', kind: 'time', cell: file => timeLeft(file, this.#bucket) },
            { title: 'Actions', kind: 'actions', cell: file => this.#rowActions(file) },
        ]), `Page ${number(page)} of ${number(pages)}`, turn(page - 1), turn(page + 1)));
    }
}
