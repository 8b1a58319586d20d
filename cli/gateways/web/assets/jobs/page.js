/** The jobs and agents of a pool, or the job that the parameter `job` names. */
import { api } from '../lib/api.js';
import { h, render } from '../lib/dom.js';
import { commandLine, dateTime, number, size, visible } from '../lib/format.js';
import { poll } from '../lib/poll.js';
import { seesSwarm } from '../lib/rights.js';
import { link } from '../lib/route.js';
import { matches, searchField } from '../ui/fields.js';
import { Pager, pageOf } from '../ui/pager.js';
import { table } from '../ui/table.js';
import { badge, card, empty, lines, muted, pageHeader, placeholder, tabs } from '../ui/widgets.js';
import { mountJob } from './job.js';
import { jobState, taskCounts, trouble } from './state.js';

/** @import { Agent, Job, Page } from '../lib/types.js' */

const INTERVAL_MS = 3000;

/** @param {Job} job */
function kindCell({ kind, schedule }) {
    return [h('span', { class: 'words' }, kind), schedule && h('small', {}, schedule)];
}

/** @param {Job} job */
function commandCell(job) {
    return h('code', { class: 'clamp' }, lines(commandLine(job.command)));
}

/**
 * @param {Job[]} jobs
 * @param {string} pool
 * @param {boolean} isFiltered
 */
function jobTable(jobs, pool, isFiltered) {
    const whenEmpty = isFiltered ? 'No job matches the filter.'
        : ['This pool has no jobs. ', h('code', {}, 'shoal run'), ' submits one.'];
    return table(jobs, job => job.name, whenEmpty, [
        { title: 'Job', cell: ({ name }) => h('a', { href: link('jobs', { pool, job: name }) }, visible(name)) },
        { title: 'State', cell: jobState },
        { title: 'Kind', cell: kindCell },
        { title: 'Tasks', cell: job => h('span', { class: 'words' }, taskCounts(job)) },
        { title: 'Command', kind: 'long', cell: commandCell },
        { title: 'Submitted', kind: 'time', cell: job => dateTime(job.submitted) },
    ]);
}

/** @param {Agent[]} agents */
function agentTable(agents) {
    const whenEmpty = ['This pool has no agents. ', h('code', {}, 'shoal agent'), ' starts one.'];
    /** @type {(format: typeof size, part: number, whole: number) => (string | Element)[]} */
    const partOf = (format, part, whole) => [format(part), muted(` of ${format(whole)}`)];
    return table(agents, agent => agent.name, whenEmpty, [
        { title: 'Agent', cell: agent => visible(agent.name) },
        { title: 'State', cell: ({ state }) => badge(state, state === 'active' ? 'good' : 'busy') },
        { title: 'Host', cell: agent => [visible(agent.host), agent.zone && h('small', {}, visible(agent.zone))] },
        { title: 'Labels', cell: agent => visible(agent.labels.join(', ')) || '–' },
        { title: 'Tasks', kind: 'number', cell: agent => number(agent.attempts) },
        { title: 'Cores', kind: 'number', cell: agent => partOf(number, agent.cpus_reserved, agent.cpus) },
        { title: 'Memory', kind: 'number', cell: agent => partOf(size, agent.memory_reserved, agent.memory) },
    ]);
}

/** @type {Page['mount']} */
export function mount(root, context) {
    const { session, params, signal } = context;
    const chosen = params.get('pool') ?? (seesSwarm(session) ? 'default' : null);
    if (params.has('job')) {
        mountJob(root, context, chosen ?? 'default');
        return;
    }
    const poolTabs = h('div');
    const jobList = placeholder();
    const agentList = placeholder();
    /** @type {Pager<number>} */
    const pager = new Pager(() => refresh());
    const search = searchField('Filter jobs', () => pager.rewind());
    root.append(pageHeader('Jobs', poolTabs, search),
        h('section', { class: 'card' }, jobList), card('Agents', agentList));

    /** @type {string[]} Listing the pools reads all arcs, so it is repeated only while there is none. */
    let pools = [];
    const refresh = poll(signal, INTERVAL_MS, async () => {
        if (pools.length === 0) {
            pools = [...new Set([...chosen ? [chosen] : [], ...(await api.get('pools')).pools])].sort();
        }
        const pool = chosen ?? pools.at(0);
        if (!pool) {
            [jobList, agentList].forEach(list => render(list, empty('No pool that this login may read is in use.')));
            return;
        }
        render(poolTabs,
            pools.length > 1 && tabs(pools.map(name => [visible(name), link('jobs', { pool: name }), name === pool])));
        const { jobs, agents } = await api.get('jobs', { pool });
        const found = jobs.filter(job =>
            matches(search, [job.name, job.kind, trouble(job)?.label ?? job.state, ...job.command]));
        render(jobList, pageOf(pager, found, rows => jobTable(rows, pool, jobs.length > 0)));
        render(agentList, agentTable(agents));
    });
}
