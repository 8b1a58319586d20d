/** The ring. Its outer band shows the health of each arc, and its inner band each node's share of the replicas. */
import { h, render, svg } from '../lib/dom.js';
import { count, number, percent } from '../lib/format.js';
import { memberName, memberState } from '../lib/members.js';
import { badge } from '../ui/widgets.js';

/** @import { ArcState, Member, Ring, Tone } from '../lib/types.js' */
/** @typedef {[inner: number, outer: number]} Band Radii in a drawing that reaches from -100 to 100. */

/** @type {{state: ArcState, label: string, tone: Tone, band: Band}[]} Worse states are wider, not only redder. */
const ARC_STATES = [
    { state: 'healthy', label: 'healthy', tone: 'good', band: [82, 92] },
    { state: 'under_replicated', label: 'under-replicated', tone: 'warn', band: [82, 96] },
    { state: 'leaderless', label: 'leaderless', tone: 'bad', band: [82, 100] },
];
/** @type {Band} */
const SHARE_BAND = [60, 77];
/** Positions and lengths on the ring are in turns, clockwise from the top. */
const GAP = 0.003;
const LABELLED_SHARE_MIN = 0.03;
const SEPARATED_ARCS_MAX = 128;
const LISTED_NODES_MAX = 8;

/**
 * @param {number} turn
 * @param {number} radius
 */
function point(turn, radius) {
    const angle = 2 * Math.PI * turn;
    return [(radius * Math.sin(angle)).toFixed(2), (-radius * Math.cos(angle)).toFixed(2)];
}

/**
 * Returns the path of a piece of a band. It is drawn in two halves, because an SVG arc cannot be a whole circle.
 * @param {number} from
 * @param {number} to
 * @param {Band} band
 */
function sector(from, to, [inner, outer]) {
    const middle = (from + to) / 2;
    /** @type {(turn: number, radius: number, sweep: number) => string} */
    const curve = (turn, radius, sweep) => `A${radius},${radius} 0 0 ${sweep} ${point(turn, radius)}`;
    return `M${point(from, outer)}${curve(middle, outer, 1)}${curve(to, outer, 1)}`
        + `L${point(to, inner)}${curve(middle, inner, 0)}${curve(from, inner, 0)}Z`;
}

/**
 * Returns one path for all arcs that pass the test, so that a ring of any size needs few elements.
 * @param {Ring['arcs']} arcs
 * @param {(arc: Ring['arcs'][0]) => boolean} test
 * @param {Band} band
 */
function arcsPath(arcs, test, band) {
    const gap = arcs.length <= SEPARATED_ARCS_MAX ? GAP / 2 : 0;
    const parts = [];
    for (let first = 0; first < arcs.length; first++) {
        if (test(arcs[first])) {
            let end = first + 1;
            while (gap === 0 && end < arcs.length && test(arcs[end])) {
                end++;
            }
            parts.push(sector(first / arcs.length + gap, end / arcs.length - gap, band));
            first = end - 1;
        }
    }
    return parts.join('');
}

export class RingView {
    #drawing = svg('svg', { viewBox: '-100 -100 200 200', role: 'img' });
    #legend = h('div', { class: 'legend' });
    element = h('div', { class: 'ring' }, this.#drawing, this.#legend);

    /** @type {Ring} */
    #ring = { version: 0, arcs: [], shares: [] };
    /** @type {Member[]} */
    #members = [];
    /** @type {number | null} The node whose arcs stand out. */
    #chosen = null;

    /**
     * @param {Ring} ring
     * @param {Member[]} members
     */
    show(ring, members) {
        this.#ring = ring;
        this.#members = members;
        const shares = new Map(ring.shares.map(share => [share.node, share]));
        const nodes = members.map(member => ({ member, arcs: 0, share: 0, ...shares.get(member.node) }));
        const chosen = nodes.find(({ member }) => member.node === this.#chosen);
        const totals = ARC_STATES.map(({ state }) => ring.arcs.filter(arc => arc.state === state).length);
        const summary = ARC_STATES.map(({ label }, index) => `${number(totals[index])} ${label}`);

        this.#drawing.setAttribute('aria-label', `${count(ring.arcs.length, 'arc')}: ${summary.join(', ')}`);
        render(this.#drawing,
            this.#arcs(chosen?.member.node),
            this.#shares(nodes),
            svg('text', { class: 'total', y: 2 }, number(chosen?.arcs ?? totals[0])),
            svg('text', { class: 'caption', y: 17 },
                chosen ? `arcs on node ${chosen.member.node}` : `of ${count(ring.arcs.length, 'arc')} healthy`));
        render(this.#legend,
            h('p', { class: 'states' },
                ARC_STATES.map(({ tone }, index) => badge(summary[index], totals[index] > 0 ? tone : 'idle'))),
            h('ul', { class: nodes.length > LISTED_NODES_MAX ? 'shares many' : 'shares' },
                nodes.map(({ member, share }) => h('li', {}, this.#nodeButton(member, share)))),
            chosen && nodes.length > LISTED_NODES_MAX && h('p', {}, describe(chosen.member, chosen.share)));
    }

    /** @param {number | undefined} node */
    #arcs(node) {
        const { arcs } = this.#ring;
        /** @param {Ring['arcs'][0]} arc */
        const standsOut = arc => node === undefined || arc.nodes.includes(node);
        return [
            svg('path', { class: 'arcs faded', d: arcsPath(arcs, arc => !standsOut(arc), ARC_STATES[0].band) }),
            ARC_STATES.map(({ state, tone, band }) => svg('path',
                { class: `arcs ${tone}`, d: arcsPath(arcs, arc => arc.state === state && standsOut(arc), band) })),
        ];
    }

    /** @param {{member: Member, share: number}[]} nodes */
    #shares(nodes) {
        let end = 0;
        return nodes.filter(({ share }) => share > 0).map(({ member, share }) => {
            const start = end;
            const gap = Math.min(GAP, share / 2) / 2;
            end += share;
            const [x, y] = point(start + share / 2, (SHARE_BAND[0] + SHARE_BAND[1]) / 2);
            const style = `share ${memberState(member).tone} ${member.node === this.#chosen ? 'chosen' : ''}`;
            return svg('g', { class: style, onclick: () => this.#choose(member.node) },
                svg('title', {}, describe(member, share)),
                svg('path', { d: sector(start + gap, end - gap, SHARE_BAND) }),
                share >= LABELLED_SHARE_MIN && svg('text', { x, y }, member.node));
        });
    }

    /**
     * @param {Member} member
     * @param {number} share
     */
    #nodeButton(member, share) {
        const { label, tone } = memberState(member);
        const attributes = {
            type: 'button',
            class: tone,
            title: describe(member, share),
            'aria-pressed': String(member.node === this.#chosen),
            onclick: () => this.#choose(member.node),
        };
        return h('button', attributes,
            h('b', {}, member.node),
            h('span', { class: 'clip' }, memberName(member)),
            tone !== 'good' && badge(label, tone),
            h('span', { class: 'muted' }, percent(share)));
    }

    /** @param {number} node */
    #choose(node) {
        this.#chosen = this.#chosen === node ? null : node;
        this.show(this.#ring, this.#members);
    }
}

/**
 * @param {Member} member
 * @param {number} share
 */
function describe(member, share) {
    return `${memberName(member)}: ${memberState(member).label}, ${percent(share)} of the replicas`;
}
