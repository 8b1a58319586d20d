/** Remote clients: their list, their tickets, their rights and their revocation. */
import { api } from '../lib/api.js';
import { requireBucket } from '../lib/buckets.js';
import { h } from '../lib/dom.js';
import { dateTime, visible } from '../lib/format.js';
import { isPoolOrRecipe } from '../lib/rights.js';
import { dialogFooter, openDialog } from '../ui/dialog.js';
import { checkField, choiceField, linesField, textField } from '../ui/fields.js';
import { openEditor, openForm } from '../ui/form.js';
import { showSecrets } from '../ui/secret.js';
import { table } from '../ui/table.js';
import { button, muted } from '../ui/widgets.js';

/** @import { Client, Invitation, JobReview } from '../lib/types.js' */

const NEW_BUCKETS = 'Allow prefixes whose bucket does not exist yet';
const ACCESS = { read: 'Read', write: 'Read and write', admin: 'Admin', monitor: 'Status and metrics only' };

/** @param {Client} [client] */
function rightsFields(client) {
    return [
        choiceField('access', 'Access', ACCESS, client?.access),
        linesField('prefixes', 'Prefixes',
            { value: client?.prefixes.join('\n'), hint: 'One on each line, such as app/. Leave empty for all names.' }),
        linesField('write_prefixes', 'Also write to',
            { value: client?.write_prefixes.join('\n'), hint: 'With read access: prefixes that it may change too.' }),
        checkField('new_buckets', NEW_BUCKETS),
    ];
}

/**
 * The server refuses a prefix without a slash.
 * @param {import('../ui/form.js').Values} values
 * @param {string[]} earlier These prefixes need no check.
 */
async function readRights(values, earlier) {
    /** @param {string} text */
    const lines = text => text.split('\n').map(line => line.trim()).filter(Boolean);
    const [prefixes, writePrefixes] = [lines(values.prefixes), lines(values.write_prefixes)];
    const unchecked = [...prefixes, ...writePrefixes]
        .filter(prefix => prefix.includes('/') && !isPoolOrRecipe(prefix) && !earlier.includes(prefix));
    for (const prefix of values.new_buckets ? [] : unchecked) {
        await requireBucket(prefix, `correct the prefix, or choose “${NEW_BUCKETS}”`);
    }
    return { access: values.access, prefixes, write_prefixes: writePrefixes };
}

/**
 * Follows a change of a client, and shows the jobs that it concerns.
 * @param {JobReview} review
 * @param {() => void} close
 * @param {() => void} onChange
 */
function showJobs({ jobs, jobs_complete: isComplete }, close, onChange) {
    close();
    onChange();
    if (jobs.length === 0 && isComplete) {
        return;
    }
    openDialog('Jobs',
        h('ul', {}, jobs.map(({ pool, name, reason }) => h('li', {}, h('code', {}, name), ` of pool ${pool} `,
            reason ? `was stopped: ${visible(reason)}.` : 'continues, because its owner is unknown.'))),
        !isComplete && h('p', {}, 'Not all pools could be read. Agents stop the jobs that exceed the rights.'),
        h('p', {}, 'To keep a job, read it, and run ', h('code', {}, 'shoal job adopt NAME --pool POOL'), '.'),
        dialogFooter('Close'));
}

/** @param {string} name */
async function readClient(name) {
    const client = (await api.get('clients')).clients.find(each => each.name === name);
    if (!client) {
        throw new Error('this client has been revoked');
    }
    return client;
}

/**
 * @param {string} name
 * @param {() => void} onChange
 */
function editRights(name, onChange) {
    /** @param {Client} client */
    const shownPart = client => [client.created, client.access, client.prefixes, client.write_prefixes];
    openEditor(`Rights of ${visible(name)}`, () => readClient(name), shownPart, client => ({
        body: [
            ...rightsFields(client),
            h('p', {}, 'The client keeps its key. Its own ticket and the tickets that it has created are revoked.'),
        ],
        submit: async (values, close) => {
            const rights = await readRights(values, [...client.prefixes, ...client.write_prefixes]);
            showJobs(await api.patch('clients', { name, ...rights }), close, onChange);
        },
    }));
}

/** @param {Client} client */
function prefixCell({ access, prefixes, write_prefixes: writePrefixes }) {
    return h('ul', {},
        prefixes.length === 0 && h('li', {}, muted(access === 'monitor' ? 'no names' : 'all names')),
        prefixes.map(prefix => h('li', {}, h('code', {}, visible(prefix)))),
        writePrefixes.map(prefix => h('li', {}, muted('writes '), h('code', {}, visible(prefix)))));
}

/** @param {() => void} onChange */
export function createClient(onChange) {
    openForm({
        title: 'New client',
        body: [
            textField('name', 'Name', { required: true }),
            rightsFields(),
            textField('valid_for', 'Valid for', { hint: 'Such as 90d. Leave empty for a key that does not expire.' }),
        ],
        confirm: 'Create ticket',
        submit: async (values, close) => {
            /** @type {Invitation} */
            const { ticket, command, expires } = await api.post('clients', {
                name: values.name,
                ...await readRights(values, []),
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
        body: h('p', {}, 'Every node disconnects this client, and its logins and share links end. The tickets that it '
        + 'has created are revoked too, and its jobs stop if they use files, grants or a service name.'),
        confirm: 'Revoke',
        danger: true,
        submit: async (_, close) => showJobs(await api.delete('clients', { name }), close, onChange),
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
        { title: 'Prefixes', kind: 'long', cell: prefixCell },
        { title: 'Created', kind: 'time', cell: client => dateTime(client.created) },
        { title: 'Last connected', kind: 'time', cell: client => dateTime(client.last_connected) },
        { title: 'Expires', kind: 'time', cell: ({ expires }) => expires === null ? 'never' : dateTime(expires) },
        {
            title: 'Actions',
            kind: 'actions',
            cell: client => [
                button('Edit', () => editRights(client.name, onChange), 'quiet', client.name),
                button('Revoke', () => confirmRevoke(client, onChange), 'quiet danger', client.name),
            ],
        },
    ]);
}
