/** Decides which controls a login sees. The server enforces the rights; see "Rights" in cli/manual/clients.md. */

/** @import { Session } from './types.js' */

/** @param {Session} session */
export function isAdmin(session) {
    return session.access === 'admin';
}

/** @param {Session} session */
export function seesSwarm(session) {
    return session.prefixes.length === 0 && !session.s3_key;
}

/** @param {string} name A name or a prefix. One without a slash is in the bucket "default". */
export function withBucket(name) {
    return name.includes('/') ? name : `default/${name}`;
}

/** @param {Session} session Returns the prefixes of the names that it may change. An S3 key may have fewer. */
function writable({ access, prefixes, write_prefixes: writePrefixes }) {
    return access === 'read' ? writePrefixes : prefixes.length > 0 ? prefixes : [''];
}

/** @param {Session} session */
export function mayChangeAnything(session) {
    return writable(session).length > 0;
}

/**
 * @param {Session} session
 * @param {string} name A file, a folder with all its files, or a space.
 */
export function mayChange(session, name) {
    return writable(session).some(prefix => name.startsWith(prefix));
}

/**
 * The prefix of a name also covers the lock, the queue and the like of that name.
 * @param {Session} session
 * @param {string} space
 */
export function mayChangeSpace(session, space) {
    const inner = space.replace(/^(lock|semaphore|elect|barrier|queue|counter|service|known-service)\//, '');
    return !space.startsWith('s3-system/') && [space, inner].some(name => mayChange(session, withBucket(name)));
}

/**
 * A prefix such as "logs/web-" permits some names in the folder "logs/".
 * @param {Session} session
 * @param {string} folder
 */
export function mayUploadTo(session, folder) {
    return mayChange(session, folder) || writable(session).some(prefix => prefix.replace(/[^/]*$/, '') === folder);
}
