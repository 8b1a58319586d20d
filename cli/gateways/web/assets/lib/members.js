/** Names and states of the swarm's members, as several pages show them. */
import { visible } from './format.js';

/** @import { Member, Tone } from './types.js' */

/** @param {Member} member */
export function memberName(member) {
    return member.name === '' ? `node ${member.node}` : visible(member.name);
}

/**
 * Combines the swarm's decision about a member with its reachability and its disk. The worst of them wins.
 * @param {Member} member
 * @returns {{label: string, tone: Tone}}
 */
export function memberState(member) {
    if (!member.alive) {
        return member.maintenance_ms === null
            ? { label: member.state === 'out' ? 'out' : 'unreachable', tone: 'bad' }
            : { label: 'away', tone: 'warn' };
    }
    if (member.disk !== 'works') {
        return { label: `disk ${member.disk}`, tone: member.disk === 'full' ? 'warn' : 'bad' };
    }
    if (member.clock_off) {
        return { label: 'wrong clock', tone: 'warn' };
    }
    if (member.state !== 'up') {
        return { label: member.state, tone: 'busy' };
    }
    return member.maintenance_ms === null ? { label: 'up', tone: 'good' } : { label: 'maintenance', tone: 'busy' };
}

/**
 * A host that was not named with --host is a hash of its machine id. It takes the name of its first node, which by
 * default is the machine's host name.
 * @param {Member} member
 * @param {Member[]} members
 */
export function hostName({ host }, members) {
    const first = host !== null && /^[0-9a-f]{16}$/.test(host) && members.find(other => other.host === host);
    return first ? `host of ${memberName(first)}` : visible(host ?? '–');
}
