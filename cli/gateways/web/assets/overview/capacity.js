/** The cards for disk space and for repair. */
import { h } from '../lib/dom.js';
import { count, duration, number, percent, rate, size } from '../lib/format.js';
import { memberName } from '../lib/members.js';
import { bar, card, facts, muted, usageBar } from '../ui/widgets.js';

/** @import { Member, Overview } from '../lib/types.js' */

/** @param {Member} member Other programs' files and the reserve count too. */
function fullness({ capacity, usable, used }) {
    return (usable === null ? used ?? 0 : Math.max(capacity - usable, 0)) / Math.max(capacity, 1);
}

/** @param {Overview} overview */
export function capacity({ capacity: { used, total }, status }) {
    const [fullest] = status.members.filter(member => member.alive).sort((a, b) => fullness(b) - fullness(a));
    return card('Capacity', [
        h('p', { class: 'figure' }, size(used), ' ', muted(`of ${size(total)} used`)),
        usageBar(used, total),
        facts([
            ['Free', status.usable === null ? 'unknown' : `${size(status.usable)} for files`],
            ['Fullest node', fullest && `${memberName(fullest)}, ${percent(fullness(fullest))}`],
        ]),
    ]);
}

/** @param {Overview} overview */
export function repairProgress({ repair }) {
    if (!repair) {
        return card('Repair', h('p', { class: 'muted' }, 'No replicas are being rebuilt or moved.'));
    }
    const { arcs_left: left, arcs_total: total, chunks_waiting: chunks, bytes_per_second: speed, eta_ms: eta } = repair;
    return card('Repair', [
        h('p', { class: 'figure' }, number(left), ' ', muted(`of ${count(total, 'arc')} left`)),
        bar('Repair progress', 1 - left / total),
        facts([
            ['Time left', eta === null ? 'unknown: no progress yet' : `about ${duration(eta)}`],
            ['Speed', speed > 0 && rate(speed)],
            ['Waiting', chunks > 0 && count(chunks, 'chunk')],
        ]),
    ]);
}
