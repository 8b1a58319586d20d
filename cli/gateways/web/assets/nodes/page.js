/** The table of the swarm's members. */
import { api } from '../lib/api.js';
import { h, render } from '../lib/dom.js';
import { duration, number, size, visible } from '../lib/format.js';
import { hostName, memberName, memberState } from '../lib/members.js';
import { poll } from '../lib/poll.js';
import { isAdmin } from '../lib/rights.js';
import { searchField } from '../ui/fields.js';
import { table } from '../ui/table.js';
import { openTickets } from '../ui/tickets.js';
import { badge, button, muted, pageHeader, placeholder, usageBar } from '../ui/widgets.js';
import { openInvite } from './actions.js';
import { openNode, scrubText } from './details.js';

/** @import { Member, Nodes, Page } from '../lib/types.js' */

const INTERVAL_MS = 1000;
const TICKETS_INTERVAL_MS = 10_000;

/**
 * @param {Member} member
 * @param {Nodes} nodes
 */
function connectionPath(member, { status, peers }) {
    const peer = peers.find(({ node }) => node === member.node);
    if (member.node === status.self) {
        return 'this node';
    }
    return peer?.relay ? `relayed by node ${peer.relay}` : peer?.path ?? '–';
}

/** @param {Member} member Such members are listed first. */
function needsAttention(member) {
    return ['bad', 'warn'].includes(memberState(member).tone);
}

/** @param {Member} member */
function stateCell(member) {
    const { label, tone } = memberState(member);
    const note = member.maintenance_ms !== null
        ? `${duration(member.maintenance_ms)} left`
        : member.silent_ms !== null && `for ${duration(member.silent_ms)}`;
    return [badge(label, tone), note && h('small', {}, note)];
}

/**
 * @param {Member} member
 * @param {Member[]} members
 */
function hostCell(member, members) {
    const { host, addr } = member;
    return [h('span', { class: 'clip', title: host }, hostName(member, members)), h('small', {}, visible(addr))];
}

/** @param {Member} member */
function diskCell({ used, capacity }) {
    return used === null
        ? muted(size(capacity))
        : h('div', { class: 'usage' }, size(used), ' ', muted(`of ${size(capacity)}`), usageBar(used, capacity));
}

/**
 * @param {Nodes} nodes
 * @param {string} search
 * @param {boolean} admin
 * @param {() => void} onChange
 */
function nodeTable(nodes, search, admin, onChange) {
    const all = nodes.status.members;
    /** @param {Member} member */
    const open = member => openNode(member, all, admin, onChange);
    const releases = new Map(nodes.releases.map(({ node, release }) => [node, release]));
    const members = all.filter(member =>
        [memberName(member), hostName(member, all), member.zone, member.addr, memberState(member).label]
            .some(text => text?.toLowerCase().includes(search)));
    members.sort((a, b) => Number(needsAttention(b)) - Number(needsAttention(a)));
    return table(members, member => member.node, 'No node matches the filter.', [
        {
            title: 'Node',
            cell: member => h('div', { class: 'node-name' },
                h('b', { class: 'node-number' }, member.node), button(memberName(member), () => open(member), 'link')),
        },
        { title: 'State', cell: stateCell },
        { title: 'Version', cell: member => releases.get(member.node) ?? '–' },
        { title: 'Host', kind: 'long', cell: member => hostCell(member, all) },
        { title: 'Zone', cell: member => visible(member.zone) || '–' },
        { title: 'Disk', cell: diskCell },
        { title: 'Replicas', kind: 'number', cell: member => number(member.replicas) },
        { title: 'Path', cell: member => connectionPath(member, nodes) },
        { title: 'Scrub', cell: scrubText },
        admin && {
            title: 'Actions',
            kind: 'actions',
            cell: member => button('Manage', () => open(member), 'quiet', memberName(member)),
        },
    ]);
}

/** @type {Page['mount']} */
export function mount(root, { session, signal }) {
    const admin = isAdmin(session);
    const list = placeholder();
    const tickets = h('div');
    let ticketsDueMs = 0;
    const changed = () => {
        ticketsDueMs = 0;
        refresh();
    };
    const search = searchField('Filter nodes', () => refresh());
    root.append(
        pageHeader('Nodes', search, admin && button('Invite a machine', () => openInvite(changed), 'primary')),
        h('section', { class: 'card nodes' }, list),
        tickets);

    const refresh = poll(signal, INTERVAL_MS, async () => {
        const nodes = await api.get('nodes');
        render(list, nodeTable(nodes, search.value.trim().toLowerCase(), admin, changed));
        // Tickets need the root group's quorum. The table of nodes matters most when that is lost, and must not wait.
        if (admin && Date.now() >= ticketsDueMs) {
            ticketsDueMs = Date.now() + TICKETS_INTERVAL_MS;
            api.get('tickets').then(
                result => render(tickets, openTickets(result.tickets.filter(ticket => !ticket.client), changed)),
                () => render(tickets, h('p', { class: 'footnote' }, 'The open tickets cannot be listed now.')));
        }
        return nodes;
    });
}
