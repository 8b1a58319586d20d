/** The keys that give access to the swarm. Only an admin opens this page. */
import { api } from '../lib/api.js';
import { h, render } from '../lib/dom.js';
import { poll } from '../lib/poll.js';
import { Pager, pageOf } from '../ui/pager.js';
import { openTickets } from '../ui/tickets.js';
import { button, card, pageHeader, placeholder } from '../ui/widgets.js';
import { clientTable, createClient } from './clients.js';
import { createS3Key, readS3Keys, s3KeyTable } from './s3_keys.js';

const INTERVAL_MS = 5000;

/** @type {import('../lib/types.js').Page['mount']} */
export function mount(root, { signal }) {
    const clientList = placeholder();
    const ticketList = h('div');
    const keyList = placeholder();
    /** @type {Pager<number>[]} */
    const [clientPager, keyPager] = [new Pager(() => refresh()), new Pager(() => refresh())];
    root.append(
        pageHeader('Access'),
        card('Clients', clientList, button('New client', () => createClient(refresh))),
        ticketList,
        card('S3 keys', keyList, button('New S3 key', () => createS3Key(refresh))));

    const refresh = poll(signal, INTERVAL_MS, async () => {
        const [{ clients }, { tickets }, keys] = await Promise.all(
            [api.get('clients'), api.get('tickets'), readS3Keys()]);
        render(clientList, pageOf(clientPager, clients, rows => clientTable(rows, refresh)));
        render(ticketList, openTickets(tickets.filter(ticket => ticket.client), refresh));
        render(keyList, pageOf(keyPager, keys, rows => s3KeyTable(rows, refresh)));
    });
}
