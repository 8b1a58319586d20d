/** Keeps a page up to date, and reports when that fails. */
import { errorText } from './format.js';
import { markFresh, markStale } from './freshness.js';

/** @import { Reading } from './types.js' */

/** Data counts as stale once its update has taken this long. */
const OVERDUE_MS = 4000;
const RETRY_MS = 3000;
/** The title is all that a hidden tab shows. */
const HIDDEN_INTERVAL_MS = 30_000;

/** The interval of a page that loads once, and again when the user returns to its tab or after a failure. */
export const ON_DEMAND = Infinity;

/**
 * Runs a check that belongs to no page: now, and again after each run has ended. A hidden tab runs it seldom.
 * @param {AbortSignal} signal
 * @param {number} intervalMs
 * @param {() => Promise<void>} check It does not throw.
 */
export async function repeat(signal, intervalMs, check) {
    while (!signal.aborted) {
        await check();
        const woken = new AbortController();
        await new Promise(resolve => {
            setTimeout(resolve, document.hidden ? HIDDEN_INTERVAL_MS : intervalMs);
            document.addEventListener('visibilitychange', resolve, { signal: woken.signal });
        });
        woken.abort();
    }
}

/**
 * Runs `update` now, and again `intervalMs` after each run has ended. Runs never overlap, and a hidden tab starts none.
 * @param {AbortSignal} signal Ends the polling.
 * @param {number} intervalMs
 * @param {() => Promise<Reading | void>} update Loads and draws the data. It returns a cached reading's age.
 * @returns {() => void} Starts the next run as soon as possible.
 */
export function poll(signal, intervalMs, update) {
    /** @type {number | null} */
    let readAtMs = null;
    let timer = 0;
    let running = false;
    let due = false;

    /** @param {string | null} cause */
    function report(cause) {
        if (!signal.aborted) {
            cause === null ? markFresh() : markStale(cause, readAtMs);
        }
    }

    /** Returns the delay before the next run. */
    async function run() {
        const overdue = setTimeout(() => report('the swarm is slow to respond'), OVERDUE_MS);
        try {
            const reading = await update();
            // The time stays fixed while the data is stale, or screen readers would repeat the banner.
            readAtMs = reading?.stale && readAtMs !== null ? readAtMs : Date.now() - (reading?.age_ms ?? 0);
            report(reading?.stale ? reading.error ?? 'no node responds' : null);
            return intervalMs;
        } catch (error) {
            report(errorText(error));
            return Math.min(intervalMs, RETRY_MS);
        } finally {
            clearTimeout(overdue);
        }
    }

    async function runIfDue() {
        if (!due || running || document.hidden || signal.aborted) {
            return;
        }
        clearTimeout(timer);
        due = false;
        running = true;
        const delayMs = await run();
        running = false;
        if (due || delayMs !== ON_DEMAND) {
            timer = setTimeout(refresh, due ? 0 : delayMs);
        }
    }

    function refresh() {
        due = true;
        runIfDue();
    }

    document.addEventListener('visibilitychange', refresh, { signal });
    queueMicrotask(refresh);
    return refresh;
}
