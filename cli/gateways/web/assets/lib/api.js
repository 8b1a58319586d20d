/** Requests to the routes of cli/gateways/web/API.md. */

/** @import { Reads, Session } from './types.js' */
/** @typedef {Record<string, string | number | boolean | null | undefined>} Query */

const READ_TIMEOUT_MS = 30_000;
export const NO_RESPONSE = 'the dashboard does not respond; check the network, and that \'shoal web\' is running';
const PROXY_LIMIT = 'a proxy in front of the dashboard refuses a file of this size; raise its limit';

const login = new AbortController();
/** A document serves one login. This signal fires when that ends, or if there is none. */
export const loginEnded = login.signal;

let csrf = '';
let pageLeft = loginEnded;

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
        endLogin();
    }
    if (body?.error) {
        throw new ApiError(body.error.code, body.error.message);
    }
    throw status === 413 ? new ApiError('TOO_LARGE', PROXY_LIMIT) : new ApiError('UNREACHABLE', NO_RESPONSE);
}

/**
 * Never settles once the login has ended, so that no task continues, and none shows a name to the next user.
 * @template T
 * @param {Promise<T>} result
 */
function duringLogin(result) {
    return result.finally(() => loginEnded.aborted && new Promise(() => {}));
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
 * @param {{body?: object, headers?: Record<string, string>, signal?: AbortSignal}} options
 */
async function request(method, url, { body, headers, signal }) {
    const response = await send(url, {
        method,
        headers: { 'X-Shoal-CSRF': csrf, ...body && { 'Content-Type': 'application/json' }, ...headers },
        body: JSON.stringify(body),
        signal,
    });
    return resultOf(response.status, await response.json().catch(() => null));
}

/** @param {AbortSignal} signal */
function withTimeout(signal) {
    return AbortSignal.any([signal, AbortSignal.timeout(READ_TIMEOUT_MS)]);
}

export const api = {
    /** @type {<R extends keyof Reads>(route: R, query?: Query, signal?: AbortSignal) => Promise<Reads[R]>} */
    get: (route, query, signal = pageLeft) =>
        duringLogin(request('GET', apiUrl(route, query), { signal: withTimeout(signal) })),
    /** @type {(route: string, body: object) => Promise<any>} */
    post: (route, body) => duringLogin(request('POST', apiUrl(route), { body, signal: loginEnded })),
    /** @type {(route: string, body: object) => Promise<any>} */
    patch: (route, body) => duringLogin(request('PATCH', apiUrl(route), { body, signal: loginEnded })),
    /** @type {(route: string, query?: Query, headers?: Record<string, string>) => Promise<any>} */
    delete: (route, query, headers) =>
        duringLogin(request('DELETE', apiUrl(route, query), { headers, signal: loginEnded })),
};

/**
 * A browser opens only six connections, which the reads of earlier pages would fill during an outage.
 * @param {AbortSignal} signal Ends the reads that start from now on, unless they have their own.
 */
export function endReadsWith(signal) {
    pageLeft = signal;
}

/** @param {string} url Throws the error that a download would meet. The response to HEAD would lack its message. */
export async function checkDownload(url) {
    const response = await duringLogin(send(url, { signal: withTimeout(loginEnded) }));
    if (response.ok) {
        await response.body?.cancel();
    } else {
        await duringLogin(response.json().catch(() => null).then(body => resultOf(response.status, body)));
    }
}

/**
 * Stores a file. The browser streams it from the disk. `fetch` cannot report the progress of an upload.
 * @param {Query} query
 * @param {Blob} content
 * @param {(sentBytes: number) => void} onProgress
 * @param {AbortSignal} signal
 * @returns {Promise<unknown>}
 */
export function putContent(query, content, onProgress, signal) {
    return duringLogin(sendContent(query, content, onProgress, signal));
}

/** @type {(...args: Parameters<typeof putContent>) => Promise<unknown>} */
async function sendContent(query, content, onProgress, signal) {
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
export async function readSession() {
    const session = await api.get('session', {}, loginEnded);
    csrf ||= session.csrf ?? '';
    return session;
}

/** Stops all work of this document. The session itself ends with `logOut`. */
export function endLogin() {
    login.abort();
}

/** @param {object} secrets */
export function logIn(secrets) {
    return request('POST', apiUrl('login'), { body: secrets });
}

export function logOut() {
    return request('DELETE', apiUrl('session'), {});
}
