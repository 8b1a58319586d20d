/** The verdict of `shoal status`, with its reasons and remedies. */
import { h } from '../lib/dom.js';
import { count, sentence } from '../lib/format.js';
import { VERDICTS } from '../lib/health.js';
import { withCommands } from '../lib/remedy.js';

/** @import { Status } from '../lib/types.js' */

/** @param {Status} status */
export function verdict({ verdict: { state, reasons }, members, replicas, tolerance }) {
    const { title, tone, meaning } = VERDICTS[state];
    const reachable = members.filter(member => member.alive).length;
    const summary = `${reachable} of ${count(members.length, 'node')} reachable · ${count(replicas, 'replica')}`;
    return h('section', { class: `card verdict ${tone}`, 'aria-label': 'Verdict' },
        h('div', { class: 'headline if-fresh' },
            h('h1', { 'aria-live': 'polite' }, title), h('p', {}, meaning), h('p', { class: 'muted' }, summary)),
        h('div', { class: 'headline if-stale' },
            h('h1', {}, 'Unknown'), h('p', {}, `The last verdict was “${title.toLowerCase()}”.`)),
        tolerance && h('p', { class: 'tolerance if-fresh' },
            sentence(`the swarm ${tolerance.what}`), ' ',
            tolerance.remedy && h('span', { class: 'muted' }, withCommands(tolerance.remedy))),
        reasons.length > 0 && h('ul', {}, reasons.map(reason =>
            h('li', { class: reason.state === 'ok' ? 'idle' : VERDICTS[reason.state].tone },
                h('p', {}, sentence(reason.what)),
                reason.remedy && h('p', { class: 'muted' }, withCommands(reason.remedy))))));
}
