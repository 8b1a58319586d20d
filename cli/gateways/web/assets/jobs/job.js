/** One job: its tasks, and the log of one of them. */
import { api } from '../lib/api.js';
import { h, render } from '../lib/dom.js';
import { commandLine, dateTime, number, visible, withoutEscapes } from '../lib/format.js';
import { poll } from '../lib/poll.js';
import { link } from '../lib/route.js';
import { matches, searchField } from '../ui/fields.js';
import { Pager, pageOf } from '../ui/pager.js';
import { table } from '../ui/table.js';
import { breadcrumbs, button, card, facts, lines, muted, pageHeader, placeholder } from '../ui/widgets.js';
import { jobButtons } from './actions.js';
import { LogView } from './log.js';
import { jobState, stateBadge, taskCounts } from './state.js';

/** @import { Context, JobDetails, Task } from '../lib/types.js' */

const INTERVAL_MS = 2000;
const NAMED_FAILURES_MAX = 10;

/** @param {Task} task */
function hasFailed({ state }) {
    return state === 'failed' || state === 'lost';
}

/**
 * Adds the items of the job's tasks. Reading a list is costly, so a later call does it only for a new failure.
 * @param {string} pool
 * @param {JobDetails} job
 * @param {Map<number, string>} items
 */
async function loadItems(pool, { name, kind, tasks }, items) {
    const first = tasks.find(task => !items.has(task.task) && (hasFailed(task) || items.size === 0))?.task;
    if (kind !== 'batch' || first === undefined) {
        return;
    }
    const found = await api.get('job/items', { pool, name, first });
    items.set(first, '');
    found.items.forEach(({ task, item }) => items.set(task, item));
}

/**
 * @param {JobDetails} job
 * @param {Map<number, string>} items
 */
function failedItems({ tasks }, items) {
    const failed = tasks.filter(hasFailed).flatMap(({ task }) => items.get(task) || []);
    const unlisted = failed.length - NAMED_FAILURES_MAX;
    return failed.length > 0 && h('ul', {},
        failed.slice(0, NAMED_FAILURES_MAX).map(item => h('li', {}, h('code', {}, visible(item)))),
        unlisted > 0 && h('li', {}, muted(`and ${number(unlisted)} more`)));
}

/**
 * @param {JobDetails} job
 * @param {Map<number, string>} items
 */
function summary(job, items) {
    const obstacles = job.agents.length === 0
        ? ['The pool has no agents.']
        : job.agents.filter(agent => !agent.fits).map(({ name, reason }) => visible(`${name}: ${reason}`));
    return facts([
        ['State', jobState(job)],
        ['Kind', job.kind],
        ['Command', h('code', {}, lines(commandLine(job.command)))],
        ['Schedule', job.schedule && `${job.schedule}, next at ${dateTime(job.next)}`],
        ['Submitted', dateTime(job.submitted)],
        ['Owner', job.owner && visible(job.owner)],
        ['Stopped because', job.disowned && visible(job.obstacle ?? '')],
        ['Tasks', taskCounts(job)],
        ['Failed items', failedItems(job, items)],
        ['Waiting', job.counts.pending > 0 && obstacles.length > 0 && obstacles.map(text => h('p', {}, text))],
    ]);
}

/** @param {Task} task */
function result({ exit_status: status, signal, message }) {
    const ending = signal !== null ? `signal ${signal}` : status !== null && `exit status ${status}`;
    return [ending, message && withoutEscapes(message)].filter(Boolean).join(': ') || '–';
}

/** @param {JobDetails} job Returns the latest run of a schedule, or else a failed task, or else the first. */
function mostRelevant({ schedule, tasks }) {
    return schedule ? tasks.at(-1) : tasks.find(({ state }) => state === 'failed') ?? tasks.at(0);
}

/**
 * @param {Task[]} tasks
 * @param {Map<number, string>} items
 * @param {string} whenEmpty
 * @param {(task: Task) => void} showLog
 */
function taskTable(tasks, items, whenEmpty, showLog) {
    return table(tasks, task => task.task, whenEmpty, [
        { title: 'Task', cell: ({ task }) => [`Task ${task}`, h('small', {}, visible(items.get(task) ?? ''))] },
        { title: 'State', cell: task => stateBadge(task.state) },
        { title: 'Agent', cell: task => visible(task.agent ?? '–') },
        { title: 'Attempts', kind: 'number', cell: task => number(task.attempts) },
        { title: 'Started', kind: 'time', cell: task => dateTime(task.started) },
        { title: 'Ended', kind: 'time', cell: task => dateTime(task.ended) },
        { title: 'Result', kind: 'long', cell: task => lines(result(task)) },
        { title: 'Actions', kind: 'actions', cell: task => button('Log', () => showLog(task), 'quiet') },
    ]);
}

/**
 * @param {HTMLElement} root
 * @param {Context} context
 * @param {string} pool
 */
export function mountJob(root, { session, params, signal }, pool) {
    const name = params.get('job') ?? '';
    const about = placeholder();
    const actions = h('div', { class: 'controls' });
    const taskList = h('div');
    const logTitle = muted();
    const log = new LogView(pool, name);
    /** @type {Pager<number>} */
    const pager = new Pager(() => refresh());
    const search = searchField('Filter tasks', () => pager.rewind());
    root.append(
        pageHeader(breadcrumbs([['Jobs', link('jobs', { pool })], [name, '']]), actions),
        h('section', { class: 'card' }, about), card('Log', log.element, logTitle), card('Tasks', taskList, search));

    /** @type {Map<number, string>} */
    const items = new Map();
    /** @type {string | null} A name can pass to a new job. */
    let submitted = null;
    /** @type {number | undefined} */
    let chosen;
    /** @param {Task} task */
    const showLog = task => {
        chosen = task.task;
        log.element.focus();
        refresh();
    };
    const refresh = poll(signal, INTERVAL_MS, async () => {
        const job = await api.get('job', { pool, name });
        if (job.submitted !== submitted) {
            submitted = job.submitted;
            items.clear();
        }
        await loadItems(pool, job, items).catch(() => {}); // The tasks matter more, and the next update retries.
        const task = job.tasks.find(({ task }) => task === chosen) ?? mostRelevant(job);
        const found = job.tasks.filter(each =>
            matches(search, [`task ${each.task}`, items.get(each.task), each.state, each.agent, result(each)]));
        const whenEmpty = job.tasks.length > 0 ? 'No task matches the filter.' : 'No task has started yet.';
        render(about, summary(job, items));
        render(actions, jobButtons(session, pool, job, refresh));
        render(taskList, pageOf(pager, found, rows => taskTable(rows, items, whenEmpty, showLog)));
        render(logTitle, task && `task ${task.task}`);
        if (await log.follow(task)) {
            refresh();
        }
    });
}
