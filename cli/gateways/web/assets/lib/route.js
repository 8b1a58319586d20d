/** Addresses within the dashboard. They have the form #/PAGE?PARAMETERS. */
import { queryString } from './api.js';

export function currentRoute() {
    const [, name = '', query = ''] = /^#\/([^?]*)\??(.*)$/.exec(location.hash) ?? [];
    return { name, params: new URLSearchParams(query) };
}

/**
 * @param {string} page
 * @param {import('./api.js').Query} [params]
 */
export function link(page, params = {}) {
    return `#/${page}${queryString(params).replaceAll('%2F', '/')}`;
}
