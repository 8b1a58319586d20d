/** Requests to the routes of cli/manual/web-api.md. */

/** @import { Reads, Session } from './types.js' */
/** @typedef {Record<string, string | number | boolean | null | undefined>} Query */

const READ_TIMEOUT_MS = 30_000;
const NO_RESPONSE = 'the dashboard does not respond';

let csrf = '';
let loggedOut = () => {};

export class ApiError extends Error {
    /**
     * @param {string} code A status name of libshoal.
     * @param {string} message
     */
    constructor(code, message) {
        super(message);
        this.code = code;
    }
}

/**
 * @param {unknown} error
 * @param {string[]} codes
 */
export function hasCode(error, ...codes) {
    return error instanceof ApiError && codes.includes(error.code);
}

/** @param {Query} query Members that are null or undefined are left out. */
export function queryString(query) {
    const pairs = Object.entries(query).filter(([, value]) => value !== null && value !== undefined);
    return pairs.length === 0 ? '' : `?${new URLSearchParams(pairs.map(([name, value]) => [name, String(value)]))}`;
}

/**
 * @param {string} route
 * @param {Query} [query]
 */
export function apiUrl(route, query = {}) {
    return `api/${route}${queryString(query)}`;
}

/**
 * Returns the result of a response, or throws its error. A proxy may send a body that is not JSON.
 * @param {number} status
 * @param {any} body
 */
function resultOf(status, body) {
    if (status === 200 && body) {
        return body;
    }
    if (status === 401) {
        loggedOut();
    }
    const { code = 'UNAVAILABLE', message = `${NO_RESPONSE} properly (HTTP ${status})` } = body?.error ?? {};
    throw new ApiError(code, message);
}

/**
 * @param {string} url
 * @param {RequestInit} options
 */
function send(url, options) {
    return fetch(url, options).catch(() => {
        throw new ApiError('UNREACHABLE', NO_RESPONSE);
    });
}

/**
 * @param {string} method
 * @param {string} url
 * @param {object} [body]
 * @param {Record<string, string>} [headers]
 */
async function request(method, url, body, headers) {
    const response = await send(url, {
        method,
        headers: { 'X-Shoal-CSRF': csrf, ...body && { 'Content-Type': 'application/json' }, ...headers },
        body: JSON.stringify(body),
        signal: method === 'GET' ? AbortSignal.timeout(READ_TIMEOUT_MS) : null,
    });
    return resultOf(response.status, await response.json().catch(() => null));
}

export const api = {
    /** @type {<R extends keyof Reads>(route: R, query?: Query) => Promise<Reads[R]>} */
    get: (route, query) => request('GET', apiUrl(route, query)),
    /** @type {(route: string, body: object) => Promise<any>} */
    post: (route, body) => request('POST', apiUrl(route), body),
    /** @type {(route: string, body: object) => Promise<any>} */
    patch: (route, body) => request('PATCH', apiUrl(route), body),
    /** @type {(route: string, query?: Query, headers?: Record<string, string>) => Promise<any>} */
    delete: (route, query, headers) => request('DELETE', apiUrl(route, query), undefined, headers),
};

/** @param {string} url Throws the error that a download would meet. The response to HEAD would lack its message. */
export async function checkDownload(url) {
    const response = await send(url, { signal: AbortSignal.timeout(READ_TIMEOUT_MS) });
    if (response.ok) {
        await response.body?.cancel();
    } else {
        resultOf(response.status, await response.json().catch(() => null));
    }
}

/**
 * Stores a file. The browser streams it from the disk. `fetch` cannot report the progress of an upload.
 * @param {Query} query
 * @param {Blob} content
 * @param {(sentBytes: number) => void} onProgress
 * @param {AbortSignal} signal
 */
export async function putContent(query, content, onProgress, signal) {
    signal.throwIfAborted();
    const xhr = new XMLHttpRequest();
    const abort = () => xhr.abort();
    signal.addEventListener('abort', abort);
    await new Promise(resolve => {
        xhr.open('PUT', apiUrl('content', query));
        xhr.setRequestHeader('X-Shoal-CSRF', csrf);
        xhr.responseType = 'json';
        xhr.upload.onprogress = event => onProgress(event.loaded);
        xhr.onloadend = resolve;
        xhr.send(content);
    });
    signal.removeEventListener('abort', abort);
    if (xhr.status === 0) {
        throw new ApiError('UNREACHABLE', 'the connection was lost, or the local file cannot be read');
    }
    return resultOf(xhr.status, xhr.response);
}

/** @returns {Promise<Session>} */
export async function startSession() {
    const session = await api.get('session');
    csrf = session.csrf ?? '';
    return session;
}

/** @param {() => void} handler Runs when a response reports that the login has ended. */
export function onLogout(handler) {
    loggedOut = handler;
}
