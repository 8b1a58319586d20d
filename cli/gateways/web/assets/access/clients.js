/** Remote clients: their list, their tickets and their revocation. */
import { api } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { dateTime, visible } from '../lib/format.js';
import { choiceField, linesField, textField } from '../ui/fields.js';
import { openForm } from '../ui/form.js';
import { showSecrets } from '../ui/secret.js';
import { table } from '../ui/table.js';
import { button, muted } from '../ui/widgets.js';

/** @import { Client, Invitation } from '../lib/types.js' */

/** @param {() => void} onChange */
export function createClient(onChange) {
    openForm({
        title: 'New client',
        body: [
            textField('name', 'Name', { required: true }),
            choiceField('access', 'Access', {
                read: 'Read', write: 'Read and write', admin: 'Admin', monitor: 'Status and metrics only',
            }),
            linesField('prefixes', 'Prefixes', 'One on each line, such as app/. Leave empty for all names.'),
            textField('valid_for', 'Valid for', { hint: 'Such as 90d. Leave empty for a key that does not expire.' }),
        ],
        confirm: 'Create ticket',
        submit: async (values, close) => {
            /** @type {Invitation} */
            const { ticket, command, expires } = await api.post('clients', {
                name: values.name,
                access: values.access,
                prefixes: values.prefixes.split('\n').map(line => line.trim()).filter(Boolean),
                valid_for: values.valid_for || undefined,
            });
            close();
            onChange();
            showSecrets('Log the client in',
                `Run this command on the client's machine before ${dateTime(expires)}. The ticket is not shown again.`,
                { Command: command, Ticket: ticket });
        },
    });
}

/**
 * @param {Client} client
 * @param {() => void} onChange
 */
function confirmRevoke({ name }, onChange) {
    openForm({
        title: `Revoke ${visible(name)}`,
        body: h('p', {}, 'Every node disconnects this client. The tickets that it has created are revoked too.'),
        confirm: 'Revoke',
        danger: true,
        submit: () => api.delete('clients', { name }).then(onChange),
    });
}

/**
 * @param {Client[]} clients
 * @param {() => void} onChange
 */
export function clientTable(clients, onChange) {
    return table(clients, client => client.name, 'There are no remote clients.', [
        { title: 'Name', cell: client => visible(client.name) },
        { title: 'Access', cell: client => client.access },
        {
            title: 'Prefixes',
            cell: ({ access, prefixes }) => prefixes.length === 0
                ? muted(access === 'monitor' ? 'no names' : 'all names')
                : h('ul', {}, prefixes.map(prefix => h('li', {}, h('code', {}, visible(prefix))))),
        },
        { title: 'Created', kind: 'time', cell: client => dateTime(client.created) },
        { title: 'Expires', kind: 'time', cell: ({ expires }) => expires === null ? 'never' : dateTime(expires) },
        {
            title: 'Actions',
            kind: 'actions',
            cell: client => button('Revoke', () => confirmRevoke(client, onChange), 'quiet danger', client.name),
        },
    ]);
}
