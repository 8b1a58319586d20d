/** The cards for disk space and for repair. */
import { h } from '../lib/dom.js';
import { count, duration, number, percent, rate, size } from '../lib/format.js';
import { memberName } from '../lib/members.js';
import { bar, card, facts, muted, usageBar } from '../ui/widgets.js';

/** @import { Member, Overview } from '../lib/types.js' */

const AWAITED_MAX = 2;
const FULLNESS = 'The part of its disk that cannot take new files, including other programs’ files and a reserve.';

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
            ['Fullest node', fullest && [
                `${memberName(fullest)}, ${percent(fullness(fullest))}`,
                h('small', {}, FULLNESS),
            ]],
        ]),
    ]);
}

/** @param {Member} member An unreachable one. */
function waitingFor(member) {
    const ms = member.maintenance_ms ?? member.out_ms;
    const plan = member.maintenance_ms !== null ? `Its maintenance ends in ${duration(ms ?? 0)}.`
        : ms !== null ? `Otherwise it is marked out in ${duration(ms)}, and other nodes take its replicas if they can.`
            : 'No other node can take its replicas now.';
    return h('p', {}, h('strong', {}, `Waiting for ${memberName(member)} to return.`), ' ', muted(plan));
}

/** @param {Overview} overview */
export function repairProgress({ repair, status }) {
    if (!repair) {
        return card('Repair', h('p', { class: 'muted' }, 'No replicas are being rebuilt or moved.'));
    }
    const { arcs_left: left, arcs_total: total, chunks_waiting: chunks, bytes_per_second: speed, eta_ms: eta } = repair;
    const down = eta === null && speed === 0 ? status.members.filter(member => !member.alive) : [];
    // The replicas of a node that is out are rebuilt, if enough nodes remain.
    const hasSpare = status.members.length - down.length >= status.replicas;
    const awaited = down.filter(member => member.state !== 'out' || !hasSpare);
    return card('Repair', [
        h('p', { class: 'figure' }, number(left), ' ', muted(`of ${count(total, 'arc')} left`)),
        bar('Repair progress', 1 - left / total),
        awaited.slice(0, AWAITED_MAX).map(waitingFor),
        facts([
            ['Time left', eta !== null ? `about ${duration(eta)}` : awaited.length === 0 && 'not known yet'],
            ['Data left', repair.bytes_left > 0 && size(repair.bytes_left)],
            ['Speed', speed > 0 && rate(speed)],
            ['Waiting', chunks > 0 && count(chunks, 'chunk')],
        ]),
    ]);
}
