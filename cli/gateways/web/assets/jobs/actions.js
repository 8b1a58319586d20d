/** Controls a job. No action changes its signed specification, so none needs the submitter's key. */
import { api } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { visible } from '../lib/format.js';
import { isAdmin, mayChangeSpace } from '../lib/rights.js';
import { openForm } from '../ui/form.js';
import { button } from '../ui/widgets.js';

/** @import { Job, JobDetails, Session } from '../lib/types.js' */

/** @param {Job} job */
function isActive({ state }) {
    return state === 'pending' || state === 'running';
}

/** @type {{label: string, route: string, explanation: string, applies: (job: Job) => boolean, danger?: boolean}[]} */
const ACTIONS = [{
    label: 'Run now',
    route: 'job/run',
    explanation: 'Add one run of the job, outside its schedule.',
    applies: job => job.kind === 'periodic' && isActive(job),
}, {
    label: 'Restart',
    route: 'job/restart',
    explanation: 'The agents replace the instances of the service, one at a time.',
    applies: job => job.kind === 'service' && isActive(job),
}, {
    label: 'Stop',
    route: 'job/stop',
    explanation: 'Its tasks get their grace time, and then end. Only a new submission starts the job again.',
    applies: isActive,
    danger: true,
}];

/**
 * @param {Session} session
 * @param {string} pool
 * @param {JobDetails} job
 * @param {() => void} onChange
 */
export function jobButtons(session, pool, job, onChange) {
    const mayStart = isAdmin(session) || job.settings.includes('allow-run=yes');
    const allowed = ACTIONS.filter(({ route }) =>
        mayChangeSpace(session, `jobs/${pool}`) && (mayStart || route === 'job/stop'));
    return allowed.filter(action => action.applies(job)).map(({ label, route, explanation, danger }) =>
        button(label, () => openForm({
            title: `${label}: ${visible(job.name)}`,
            body: h('p', {}, explanation),
            confirm: label,
            danger,
            submit: () => api.post(route, { pool, name: job.name }).then(onChange),
        }), danger ? 'danger' : undefined));
}
