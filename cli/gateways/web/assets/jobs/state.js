/** The states of jobs and tasks. */
import { h } from '../lib/dom.js';
import { number, withoutEscapes } from '../lib/format.js';
import { badge, lines } from '../ui/widgets.js';

/** @import { Job, Tone } from '../lib/types.js' */

/** @type {Record<string, Tone>} */
const TONES = { running: 'busy', pending: 'idle', succeeded: 'good', failed: 'bad', lost: 'warn', stopped: 'idle' };

/** @param {string} state */
export function stateBadge(state) {
    return badge(state, TONES[state] ?? 'idle');
}

/**
 * A service or a schedule stays pending or running whatever happens to its tasks.
 * @param {Job} job
 * @returns {{label: string, cause: string | null} | null}
 */
export function trouble({ kind, state, last_state: last, last_result: result, update_failure: update, obstacle }) {
    if (state !== 'pending' && state !== 'running') {
        return null;
    }
    if (last === 'failed' || last === 'lost') {
        return { label: kind === 'service' ? 'failing' : `last run ${last}`, cause: result };
    }
    if (update) {
        return { label: 'update failed', cause: update };
    }
    return obstacle ? { label: 'blocked', cause: obstacle } : null;
}

/** @param {Job} job */
export function jobState(job) {
    const found = trouble(job);
    return found ? [badge(found.label, 'bad'), found.cause && h('small', {}, lines(withoutEscapes(found.cause)))]
        : stateBadge(job.state);
}

/** @param {Job} job */
export function taskCounts({ counts }) {
    const states = Object.keys(TONES).filter(state => counts[state] > 0);
    return states.map(state => `${number(counts[state])}\u00a0${state}`).join(', ') || '–';
}
