/** Looks up a bucket that an address or a form names. */
import { api, hasCode } from './api.js';
import { visible } from './format.js';

/** @param {string} name A bucket, a folder or a file. */
export function bucketName(name) {
    return name.replace(/^s3:\/\//, '').split('/')[0];
}

/** @param {string} name As for `bucketName`. Returns undefined if there is no such bucket. */
export function findBucket(name) {
    return api.get('buckets', { name: bucketName(name) }).then(({ buckets }) => buckets.at(0),
        error => hasCode(error, 'INVALID') ? undefined : Promise.reject(error));
}

/**
 * A bucket appears with its first file, so a mistyped name would otherwise become one.
 * @param {string} name As for `bucketName`.
 * @param {string} [remedy]
 */
export async function requireBucket(name, remedy = 'correct the name, or create the bucket first') {
    const bucket = await findBucket(name);
    if (!bucket) {
        throw new Error(`there is no bucket named “${visible(bucketName(name))}”; ${remedy}`);
    }
    return bucket;
}
