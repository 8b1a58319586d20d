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

/**
 * Changes parameters of the address without mounting the page again. Null removes one.
 * @param {import('./api.js').Query} changes
 * @param {boolean} isStep Whether the browser's Back button returns to the previous address.
 */
export function updateRoute(changes, isStep) {
    const { name, params } = currentRoute();
    history[isStep ? 'pushState' : 'replaceState'](null, '', link(name, { ...Object.fromEntries(params), ...changes }));
}
