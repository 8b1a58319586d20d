/** The dialog for one node. */
import { h } from '../lib/dom.js';
import { dateTime, duration, number, percent, size, visible } from '../lib/format.js';
import { hostName, memberName, memberState } from '../lib/members.js';
import { dialogFooter, openDialog } from '../ui/dialog.js';
import { badge, button, facts } from '../ui/widgets.js';
import { actionsFor, confirmAction } from './actions.js';

/** @import { Member } from '../lib/types.js' */

/** @param {Member} member */
export function scrubText({ scrub }) {
    if (!scrub) {
        return '–';
    }
    if (scrub.running) {
        return `${percent(scrub.done)} done`;
    }
    return scrub.last === null ? 'not yet' : `${duration(Date.now() - Date.parse(scrub.last))} ago`;
}

/**
 * @param {Member} member
 * @param {Member[]} members
 * @param {boolean} admin
 * @param {() => void} onChange
 */
export function openNode(member, members, admin, onChange) {
    const { label, tone } = memberState(member);
    const { damage, scrub } = member;
    const actions = admin ? actionsFor(member) : [];
    const dialog = openDialog(memberName(member),
        facts([
            ['State', badge(label, tone)],
            ['Marked out', member.out_ms !== null && `in ${duration(member.out_ms)}`],
            ['Number', member.node],
            ['Role', member.role],
            ['Identity', h('code', {}, member.id)],
            ['Address', member.addr],
            ['Host', member.host && h('span', { title: member.host }, hostName(member, members))],
            ['Zone', member.zone !== '' && visible(member.zone)],
            ['Disk', `${member.used === null ? 'unknown use' : size(member.used)} of ${size(member.capacity)}`],
            ['Free', member.usable !== null && size(member.usable)],
            ['Groups', `serves ${number(member.replicas)}, leads ${number(member.leaders)}`],
            ['Last scrub', scrub && (scrub.last === null ? 'none has finished' : dateTime(scrub.last))],
            ['Corruption', damage && `${number(damage.found)} found, ${number(damage.mended)} repaired`],
        ]),
        dialogFooter('Close', actions.map(action => button(action.label, () => {
            dialog.close();
            confirmAction(action, member, onChange);
        }, action.danger ? 'danger' : undefined))));
}
