/** Decides which controls a login sees. The server enforces the rights; see "Rights" in cli/manual/clients.md. */

/** @import { Bucket, Session } from './types.js' */

const RECIPE = /^(lock|semaphore|elect|barrier|queue|counter|service|known-service)\//;

/** @param {Session} session */
export function isAdmin(session) {
    return session.access === 'admin';
}

/** @param {Session} session */
export function seesSwarm(session) {
    return session.prefixes.length === 0 && !session.s3_key;
}

/** @param {Session} session */
export function seesJobs(session) {
    return seesSwarm(session) || session.prefixes.some(prefix => prefix.startsWith('jobs/'));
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
 * @param {string} name A file, or a folder with all its files.
 * @param {Bucket} bucket It has the rules of an S3 key, of which the narrowest decides.
 */
export function mayChange(session, name, { writable: rules }) {
    if (!rules) {
        return writable(session).some(prefix => name.startsWith(prefix));
    }
    const matching = rules.filter(({ prefix }) => name.startsWith(prefix));
    return matching.sort((a, b) => b.prefix.length - a.prefix.length)[0].write;
}

/**
 * A prefix such as "logs/web-" permits some names in the folder "logs/". Only a gateway encrypts for an S3 key.
 * @param {Session} session
 * @param {string} folder
 * @param {Bucket} bucket
 */
export function mayUploadTo(session, folder, bucket) {
    if (session.s3_key && bucket.sse !== 'off') {
        return false;
    }
    const prefixes = bucket.writable?.filter(rule => rule.write).map(rule => rule.prefix) ?? writable(session);
    return mayChange(session, folder, bucket) || prefixes.some(prefix => prefix.replace(/[^/]*$/, '') === folder);
}

/**
 * The prefix of a name also covers the lock, the queue and the like of that name.
 * @param {Session} session
 * @param {string} space
 */
export function mayChangeSpace(session, space) {
    /** @type {(prefix: string, name: string) => boolean} */
    const covers = (prefix, name) => {
        const isWholeName = isPoolOrRecipe(prefix) && /[\p{L}\d]$/u.test(prefix);
        return isWholeName ? `${name}/`.startsWith(`${prefix}/`) : name.startsWith(prefix);
    };
    const names = [space, space.replace(RECIPE, '')].map(withBucket);
    return !space.startsWith('s3-system/')
        && writable(session).some(prefix => names.some(name => covers(prefix, name)));
}

/** @param {string} name Such a name begins with no bucket of files. */
export function isPoolOrRecipe(name) {
    return name.startsWith('jobs/') || RECIPE.test(name);
}
