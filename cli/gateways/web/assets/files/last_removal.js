/** Remembers the versions that the last removal has kept, also through a reload, for as long as the login lasts. */

/** @typedef {{name: string, version: string}} Removed */

const KEY = `shoal-removal ${location.pathname}`;

/** @type {{login: string, files: Removed[]}} */
let last = { login: '', files: [] };

export function lastRemoval() {
    return last.files;
}

/** @param {Removed[]} files */
export function rememberRemoval(files) {
    last.files = files;
    try {
        localStorage.removeItem(KEY);
        if (files.length > 0) {
            localStorage.setItem(KEY, JSON.stringify(last));
        }
    } catch {
        // The storage is full or disabled, so the list lasts until the next reload.
    }
}

/** @param {Removed[]} [files] They have been restored or erased. The default is all. */
export function forgetRemoval(files = last.files) {
    const gone = new Set(files.map(({ name, version }) => `${version} ${name}`));
    rememberRemoval(last.files.filter(({ name, version }) => !gone.has(`${version} ${name}`)));
}

/** @param {import('../lib/types.js').Session} session A link starts a login without ending the previous one. */
export function keepRemovalOf({ name, expires }) {
    const login = `${name} ${expires}`;
    try {
        last = JSON.parse(localStorage.getItem(KEY) ?? '{}');
    } catch {
        // The list in memory stays.
    }
    if (last.login !== login) {
        last = { login, files: [] };
        forgetRemoval();
    }
}
