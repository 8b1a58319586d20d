/** The address at which an S3 gateway serves a public file. */
import { h } from '../lib/dom.js';

const DEFAULT_PORT = 3900;
const GUESS = 'This assumes an S3 gateway on its default port. “shoal web --s3-url” sets its address.';

/**
 * Gateways do not register with the swarm, so only an option of the dashboard can give their address.
 * @param {import('../lib/types.js').Session} session
 * @param {string} name A file or a folder, with its bucket.
 */
export function publicUrl({ s3_url: known }, name) {
    const gateway = known ?? `http://${location.hostname}:${DEFAULT_PORT}`;
    const url = `${gateway}/${name.split('/').map(encodeURIComponent).join('/')}`;
    return [h('code', { class: 'url' }, url), !known && h('small', {}, GUESS)];
}
