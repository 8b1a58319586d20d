/** Changes to the membership. Each shows its dry run before it can be confirmed. */
import { api } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { dateTime, sentence } from '../lib/format.js';
import { memberName } from '../lib/members.js';
import { checkField, choiceField, textField } from '../ui/fields.js';
import { openForm } from '../ui/form.js';
import { showSecrets } from '../ui/secret.js';
import { toast } from '../ui/toast.js';

/** @import { Invitation, Member } from '../lib/types.js' */
/** @import { Values } from '../ui/form.js' */

/**
 * @typedef {object} Action
 * @property {string} label
 * @property {string} explanation
 * @property {(member: Member) => boolean} applies
 * @property {string} route
 * @property {(member: Member) => HTMLElement} [field]
 * @property {(values: Values) => object} [request] Returns the members of the body other than `node`.
 * @property {boolean} [danger]
 */

/** @type {Action[]} */
const ACTIONS = [{
    label: 'Maintain',
    explanation: 'Announce downtime. The other nodes take over its leaderships, and do not rebuild its data meanwhile.',
    applies: member => member.maintenance_ms === null,
    route: 'nodes/maintain',
    field: () => textField('for', 'Duration', { value: '1h', required: true, hint: 'At most 24h' }),
    request: values => ({ for: values.for }),
}, {
    label: 'End maintenance',
    explanation: 'The swarm treats the node like any other again.',
    applies: member => member.maintenance_ms !== null,
    route: 'nodes/maintain',
    request: () => ({ end: true }),
}, {
    label: 'Change role',
    explanation: 'The role decides which arcs the node stores, and whether a quorum depends on it.',
    applies: member => member.state !== 'draining',
    route: 'nodes/role',
    field: member => choiceField('role', 'Role', {
        steady: 'Steady: always on',
        'part-time': 'Part-time: often away',
        witness: 'Witness: only completes a quorum',
    }, member.role ?? undefined),
    request: values => ({ role: values.role }),
}, {
    label: 'Drain',
    explanation: 'Move its data to the other nodes. The node then leaves the swarm permanently, and its process exits.',
    applies: member => member.state !== 'draining',
    route: 'nodes/drain',
    danger: true,
}, {
    label: 'Cancel drain',
    explanation: 'The node stays in the swarm, and takes its data back.',
    applies: member => member.state === 'draining',
    route: 'nodes/drain',
    request: () => ({ cancel: true }),
}, {
    label: 'Remove',
    explanation: 'Remove a machine that is permanently lost. It can never rejoin. Drain a working one instead.',
    applies: () => true,
    route: 'nodes/remove',
    field: () => checkField('force', 'Force: remove it even if it is running, or if data would be lost'),
    request: values => ({ force: 'force' in values }),
    danger: true,
}];

/** @param {Member} member */
export function actionsFor(member) {
    return ACTIONS.filter(action => action.applies(member));
}

/**
 * @param {Action} action
 * @param {Member} member
 * @param {() => void} onChange
 */
export function confirmAction({ label, explanation, route, field, request, danger }, member, onChange) {
    /** @param {Values} values */
    const body = values => ({ node: member.node, ...request?.(values) });
    openForm({
        title: `${label}: ${memberName(member)}`,
        body: [h('p', {}, explanation), field?.(member)],
        confirm: label,
        danger,
        dryRun: values => api.post(route, { ...body(values), dry_run: true }),
        submit: async values => {
            toast(sentence((await api.post(route, body(values))).message));
            onChange();
        },
    });
}

/** @param {() => void} onChange */
export function openInvite(onChange) {
    /** @param {Values} values */
    const body = values => ({ expires: values.expires, uses: Number(values.uses) });
    openForm({
        title: 'Invite a machine',
        body: [
            textField('expires', 'The ticket expires after', { value: '1h', required: true }),
            textField('uses', 'Number of machines', { type: 'number', min: 1, value: 1, required: true }),
        ],
        confirm: 'Create ticket',
        dryRun: values => api.post('nodes/invite', { ...body(values), dry_run: true }),
        submit: async (values, close) => {
            /** @type {Invitation} */
            const { ticket, command, expires } = await api.post('nodes/invite', body(values));
            close();
            onChange();
            showSecrets('Add the machine',
                `Run this command on the new machine before ${dateTime(expires)}. The ticket is not shown again.`,
                { Command: command, Ticket: ticket });
        },
    });
}
