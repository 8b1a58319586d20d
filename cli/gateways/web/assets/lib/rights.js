/** Decides which controls a login sees. The server enforces the rights; see "Rights" in cli/manual/clients.md. */

/** @import { Session } from './types.js' */

/** @param {Session} session */
export function isAdmin(session) {
    return session.access === 'admin';
}

/** @param {Session} session */
export function seesSwarm(session) {
    return session.prefixes.length === 0;
}

/** @param {string} name A name or a prefix. One without a slash is in the bucket "default". */
export function withBucket(name) {
    return name.includes('/') ? name : `default/${name}`;
}

/**
 * @param {Session} session
 * @param {string} name A file, or a folder with all its files.
 */
export function mayChange(session, name) {
    return session.access !== 'read'
        && (seesSwarm(session) || session.prefixes.some(prefix => name.startsWith(withBucket(prefix))));
}

/**
 * A prefix such as "logs/web-" permits some names in the folder "logs/".
 * @param {Session} session
 * @param {string} folder
 */
export function mayUploadTo(session, folder) {
    return mayChange(session, folder) || (session.access !== 'read'
        && session.prefixes.some(prefix => withBucket(prefix).replace(/[^/]*$/, '') === folder));
}
