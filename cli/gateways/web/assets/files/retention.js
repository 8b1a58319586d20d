/** Explains for how long a bucket keeps replaced and removed files; see "Retention" in cli/manual/buckets.md. */
import { count, duration } from '../lib/format.js';

/** @import { Bucket, Session, StoredFile } from '../lib/types.js' */

/** An automatic bucket keeps a version for this long if a program has ended it. */
const AFTER_PROGRAM_SECONDS = 3600;

/** @param {Bucket} bucket An automatic one reports a second when the disks are too full to keep any version. */
export function keepsVersions({ settings, automatic, versions, keep_seconds: seconds }) {
    return settings.versioning === 'enabled' || (automatic ? seconds > 1 : versions > 0);
}

/**
 * @param {Session} session
 * @param {Bucket} bucket
 */
export function describeRetention(session, bucket) {
    const { automatic, settings, keep_seconds: seconds } = bucket;
    if (!keepsVersions(bucket)) {
        const cause = automatic ? 'The disks are too full for old versions' : 'The bucket keeps no old versions';
        return `${cause}, so this cannot be undone.`;
    }
    if (settings.versioning === 'enabled') {
        return 'The bucket keeps removed files, so you can restore them.';
    }
    const period = seconds === 0 ? '' : ` for ${duration(seconds * 1000)}${automatic ? ' at present' : ''}`;
    const limit = session.s3_key ? ' An S3 key cannot restore them, but an admin can.' : '';
    return `The bucket keeps removed files${period}.${limit}`;
}

/**
 * @param {StoredFile} version An old one.
 * @param {Bucket} bucket
 */
export function timeLeft({ ended, history, versioned }, bucket) {
    const unlimited = bucket.expires ? 'until a rule expires it' : 'no limit';
    if (versioned || !ended) {
        return unlimited;
    }
    const longestMs = bucket.keep_seconds * 1000 - (Date.now() - Date.parse(ended));
    if (history) {
        return duration(longestMs);
    }
    if (bucket.keep_seconds === 0) {
        return `no limit for the last ${count(bucket.versions, 'version')}`;
    }
    const shorterByMs = bucket.automatic ? Math.max(bucket.keep_seconds - AFTER_PROGRAM_SECONDS, 0) * 1000 : 0;
    const leastMs = longestMs - shorterByMs;
    // A file system does not report who has ended a version.
    if (bucket.layout === 'fs' && shorterByMs > 0) {
        return leastMs > 0 ? `${duration(leastMs)} to ${duration(longestMs)}` : duration(longestMs);
    }
    // Versioning also keeps the file that existed before it was enabled, which looks like any older version.
    if (bucket.settings.versioning !== 'off') {
        return leastMs > 0 ? `at least ${duration(leastMs)}` : unlimited;
    }
    return duration(leastMs);
}
