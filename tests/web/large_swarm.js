/** Makes a page see a swarm of 60 nodes, by expanding the responses of a real small one. It is for layout only. */

export const NODES = 60;
const ARCS = 1024;
const DEAD = [17, 42];
const TIB = 2 ** 40;

const numbers = Array.from({ length: NODES }, (_, index) => index + 1);

const arcs = Array.from({ length: ARCS }, (_, index) => {
    const first = Math.imul(index, 0x9e3779b1) >>> 8;
    const nodes = [0, 19, 41].map(step => (first + step) % NODES + 1);
    const live = nodes.filter(node => !DEAD.includes(node));
    return { state: live.length === 3 ? 'healthy' : 'under_replicated', copies: live.length, leader: live[0], nodes };
});

const shares = numbers.map(node => {
    const served = arcs.filter(arc => arc.nodes.includes(node)).length;
    return { node, arcs: served, share: served / (3 * ARCS) };
});

function expandStatus(status) {
    const healthy = arcs.filter(arc => arc.state === 'healthy').length;
    const unreachable = { alive: false, used: null, disk: null, scrub: null, damage: null, silent_ms: 95_000 };
    const what = `nodes ${DEAD.join(' and ')} are unreachable: ${ARCS - healthy} arcs have 2 of 3 replicas`;
    return {
        ...status,
        verdict: { state: 'degraded', reasons: [{ name: 'copies', state: 'degraded', what, remedy: 'start them' }] },
        usable: 58 * TIB,
        arcs: { total: ARCS, healthy, under_replicated: ARCS - healthy, leaderless: 0 },
        members: numbers.map(node => ({
            ...status.members[0],
            node,
            name: `storage-${node}`,
            host: `rack${node % 6}-slot${node}`,
            zone: `room-${node % 3}`,
            addr: `192.0.2.${node}:7440`,
            capacity: 8 * TIB,
            usable: 3 * TIB,
            used: (2 + node % 5) * TIB,
            replicas: shares[node - 1].arcs,
            ...DEAD.includes(node) && unreachable,
        })),
    };
}

const EXPANSIONS = {
    overview: real => ({
        ...real,
        status: expandStatus(real.status),
        capacity: { total: 464 * TIB, used: 232 * TIB },
        repair: {
            arcs_left: 102, arcs_total: 160, chunks_waiting: 4200,
            bytes_left: 48e11, bytes_per_second: 8e8, eta_ms: 6e6,
        },
    }),
    ring: real => ({ ...real, arcs, shares }),
    nodes: real => ({
        ...real,
        status: expandStatus(real.status),
        peers: numbers.map(node => ({ node, path: DEAD.includes(node) ? null : 'direct', relay: null })),
        releases: numbers.map(node => ({ node, release: DEAD.includes(node) ? null : real.releases[0].release })),
    }),
};

export async function pretendLargeSwarm(page) {
    for (const [name, expand] of Object.entries(EXPANSIONS)) {
        await page.route(`**/api/${name}`, async route => {
            try {
                await route.fulfill({ json: expand(await (await route.fetch()).json()) });
            } catch (error) {
                // A poll may be under way when the page closes.
                page.problems.push(error.message);
            }
        });
    }
}
