/** Remembers the versions that the last removal has kept, also through a reload, until the logout. */

/** @typedef {{name: string, version: string}} Removed */

const KEY = `shoal-removal ${location.pathname}`;

/** @type {Removed[] | undefined} */
let last;

/** @returns {Removed[]} */
export function lastRemoval() {
    try {
        return last ?? JSON.parse(localStorage.getItem(KEY) ?? '[]');
    } catch {
        return [];
    }
}

/** @param {Removed[]} files */
export function rememberRemoval(files) {
    last = files;
    try {
        localStorage.removeItem(KEY);
        localStorage.setItem(KEY, JSON.stringify(files));
    } catch {
        // The storage is full or disabled, so the list lasts until the next reload.
    }
}
