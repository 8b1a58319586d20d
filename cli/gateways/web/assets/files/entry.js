/** The parts of a row in a list of files. */
import { apiUrl, checkDownload } from '../lib/api.js';
import { h, svg } from '../lib/dom.js';
import { count, visible } from '../lib/format.js';
import { reportErrors } from '../ui/toast.js';

const ICONS = {
    bucket: 'M2.5 4c0-2.4 11-2.4 11 0s-11 2.4-11 0l1.5 8.5c.3 1.8 7.7 1.8 8 0L13.5 4',
    folder: 'M1.5 3h4.5l1.5 2h7v8h-13z',
    file: 'M3.5 1.5h6l3 3v10h-9zM9.5 1.5v3h3',
};

/**
 * @param {keyof ICONS} kind
 * @param {string} name
 */
export function entryLabel(kind, name) {
    return h('span', { class: 'entry' },
        svg('svg', { viewBox: '0 0 16 16', 'aria-hidden': 'true' }, svg('path', { d: ICONS[kind] })),
        h('span', {}, visible(name)));
}

/** @param {string} name */
export function isFolder(name) {
    return name.endsWith('/');
}

/** @param {string} name Returns its last part, which for a folder has the slash. */
export function baseName(name) {
    return name.slice(name.lastIndexOf('/', name.length - 2) + 1);
}

/** @param {string} path Throws if a part of it could not be the name of a local file. */
export function checkPath(path) {
    if (path.replace(/\/$/, '').split('/').some(part => ['', '.', '..'].includes(part))) {
        throw new Error('a name cannot be empty, “.” or “..”, because no download could create it');
    }
}

/** @param {{name: string}[]} entries Returns the name of the only one, or their number. */
export function describe(entries) {
    return entries.length === 1 ? visible(baseName(entries[0].name)) : count(entries.length, 'item');
}

/**
 * Returns the attributes of a download's link. A browser hides the reason why a download fails, so a click checks
 * first.
 * @param {string} href
 */
export function downloadAttributes(href) {
    const start = reportErrors(() => checkDownload(href).then(() => h('a', { href, download: true }).click()));
    /** @param {Event} event */
    const onclick = event => {
        event.preventDefault();
        start();
    };
    return { href, download: true, onclick };
}

/**
 * The browser streams the download to the disk. A folder becomes a zip file.
 * @param {string} name
 * @param {string} [version]
 */
export function downloadLink(name, version) {
    const href = isFolder(name) ? apiUrl('zip', { prefix: name }) : apiUrl('content', { name, version });
    const label = `Download ${visible(baseName(name))}`;
    return h('a', { class: 'button quiet', ...downloadAttributes(href), 'aria-label': label }, 'Download');
}
