/** The states of jobs and tasks. */
import { number } from '../lib/format.js';
import { badge } from '../ui/widgets.js';

/** @import { Job, Tone } from '../lib/types.js' */

/** @type {Record<string, Tone>} */
const TONES = { running: 'busy', pending: 'idle', succeeded: 'good', failed: 'bad', lost: 'warn', stopped: 'idle' };

/** @param {string} state */
export function stateBadge(state) {
    return badge(state, TONES[state] ?? 'idle');
}

/** @param {Job} job */
export function taskCounts({ counts }) {
    const states = Object.keys(TONES).filter(state => counts[state] > 0);
    return states.map(state => `${number(counts[state])}\u00a0${state}`).join(', ') || '–';
}
