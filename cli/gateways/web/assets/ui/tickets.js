/** The tickets that can still be used, for nodes or for clients. */
import { api } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { dateTime, number, visible } from '../lib/format.js';
import { openForm } from './form.js';
import { table } from './table.js';
import { button, card } from './widgets.js';

/** @import { Ticket } from '../lib/types.js' */

/** Commands accept a prefix of an id. */
const SHORT_ID_DIGITS = 12;

/**
 * @param {Ticket} ticket
 * @param {() => void} onChange
 */
function confirmRevoke(ticket, onChange) {
    openForm({
        title: `Revoke ticket ${ticket.id}`,
        body: h('p', {}, 'This ticket then stops working. Machines that have already used it keep their access.'),
        confirm: 'Revoke',
        danger: true,
        submit: () => api.delete('tickets', { id: ticket.id }).then(onChange),
    });
}

/**
 * @param {Ticket[]} tickets
 * @param {() => void} onChange
 */
export function openTickets(tickets, onChange) {
    const open = tickets.filter(ticket => !ticket.over && ticket.uses > 0);
    return open.length > 0 && card('Open tickets', table(open, ticket => ticket.id, null, [
        { title: 'Ticket', cell: ticket => h('code', { title: ticket.id }, ticket.id.slice(0, SHORT_ID_DIGITS)) },
        {
            title: 'For',
            cell: ({ client }) => client ? `${visible(client.name || 'a client')} (${client.access})` : 'a node',
        },
        { title: 'Created on', cell: ticket => visible(ticket.by_name) || `node ${ticket.by}` },
        { title: 'Uses left', kind: 'number', cell: ticket => number(ticket.uses) },
        { title: 'Expires', kind: 'time', cell: ticket => dateTime(ticket.expires) },
        {
            title: 'Actions',
            kind: 'actions',
            cell: ticket => button('Revoke', () => confirmRevoke(ticket, onChange), 'quiet danger', ticket.id),
        },
    ]));
}
