/** Types only: a page, and the objects of cli/gateways/web/API.md. The browser never loads this file. */

/**
 * @typedef {object} Context
 * @property {Session} session
 * @property {URLSearchParams} params The parameters in the page's address.
 * @property {AbortSignal} signal Fires when the user leaves the page.
 */
/** @typedef {{mount: (root: HTMLElement, context: Context) => void}} Page */
/** @typedef {'good' | 'warn' | 'bad' | 'busy' | 'idle'} Tone */

/**
 * @typedef {object} Session
 * @property {string} name
 * @property {'read' | 'write' | 'admin'} access
 * @property {string[]} prefixes
 * @property {string[]} write_prefixes
 * @property {boolean} s3_key
 * @property {boolean} creates_buckets
 * @property {string | null} s3_url
 * @property {string} expires
 * @property {string | null} csrf
 */
/** @typedef {{age_ms: number, stale: boolean, error: string | null}} Reading */

/**
 * @typedef {object} Member
 * @property {number} node
 * @property {string} name
 * @property {string} id
 * @property {string} addr
 * @property {string | null} host
 * @property {string} zone
 * @property {'joining' | 'up' | 'draining' | 'out' | 'gone'} state
 * @property {boolean} alive
 * @property {number} capacity
 * @property {number | null} used
 * @property {number | null} usable
 * @property {string | null} disk
 * @property {number} leaders
 * @property {number} replicas
 * @property {boolean} clock_off
 * @property {number | null} silent_ms
 * @property {number | null} out_ms
 * @property {number | null} maintenance_ms
 * @property {string | null} role
 * @property {{found: number, mended: number} | null} damage
 * @property {{running: boolean, done: number, damaged: number, last: string | null} | null} scrub
 */
/** @typedef {'ok' | 'degraded' | 'unavailable'} Health */
/**
 * @typedef {object} Status
 * @property {{state: Health, reasons: {name: string, state: Health, what: string, remedy: string}[]}} verdict
 * @property {{spare_nodes: number, what: string, remedy: string, needed: number[]} | null} tolerance
 * @property {number} self
 * @property {number} replicas
 * @property {{total: number, healthy: number, under_replicated: number, leaderless: number}} arcs
 * @property {number | null} usable
 * @property {Member[]} members
 */
/**
 * @typedef {object} Repair
 * @property {number} arcs_left
 * @property {number} arcs_total
 * @property {number} chunks_waiting
 * @property {number} bytes_left
 * @property {number} bytes_per_second
 * @property {number | null} eta_ms
 */
/**
 * @typedef {object} Overview
 * @property {Status} status
 * @property {{total: number, used: number}} capacity
 * @property {Repair | null} repair
 * @property {number} ring_version
 * @property {number} last_event
 * @property {number} started_ms
 */
/** @typedef {'healthy' | 'under_replicated' | 'leaderless'} ArcState */
/** @typedef {{state: ArcState, copies: number, leader: number | null, nodes: number[]}} Arc */
/** @typedef {{version: number, arcs: Arc[], shares: {node: number, arcs: number, share: number}[]}} Ring */
/** @typedef {'read_bytes' | 'written_bytes' | 'repair_bytes' | 'requests' | 'errors' | 'p50_ms' | 'p99_ms'} Measure */
/** @typedef {{time_ms: number} & Record<Measure, number | null>} Sample */
/** @typedef {{id: number, time_ms: number, node: number, level: string, kind: string, message: string}} LogEvent */
/**
 * @typedef {object} Nodes
 * @property {Status} status
 * @property {{node: number, path: string | null, relay: number | null}[]} peers
 * @property {{node: number, release: string | null}[]} releases
 */
/** @typedef {{id: string, by: number, by_name: string, expires: string, uses: number, over: boolean}} TicketBase */
/** @typedef {TicketBase & {client?: {name: string, access: string}}} Ticket */
/** @typedef {{ticket: string, command: string, expires: string}} Invitation */
/** @typedef {{jobs: {pool: string, name: string, reason: string | null}[], jobs_complete: boolean}} JobReview */

/**
 * @typedef {object} Bucket
 * @property {string} name
 * @property {number} files
 * @property {number} size
 * @property {number} kept_versions
 * @property {number} kept_size
 * @property {number} size_max
 * @property {boolean} automatic
 * @property {number} versions
 * @property {number} keep_seconds
 * @property {number} after_seconds
 * @property {boolean | null} public
 * @property {boolean | null} all_public
 * @property {boolean | null} expires
 * @property {number | null} expire_days
 * @property {{kind: string, text: string}[]} [rules] Only for an admin.
 * @property {{prefix: string, write: boolean}[]} [writable] Only for an S3 key.
 * @property {string} [layout]
 * @property {string} [sse]
 * @property {Record<string, string>} settings
 */
/**
 * @typedef {object} StoredFile
 * @property {string} name
 * @property {number} size
 * @property {string} modified The time at which it was stored.
 * @property {string} [changed] The modification time of the original file.
 * @property {string} version
 * @property {string | null} [removed]
 * @property {string | null} [ended] This and the following are those of an old version.
 * @property {boolean} [history]
 * @property {boolean} [versioned]
 */
/** @typedef {{id: string, url: string, name: string, created_by: string, created: string, expires: string}} Share */
/** @typedef {StoredFile & {kept: boolean, marker?: boolean}} Version */
/** @typedef {{meta: Record<string, string>, digest: string, replicas: number[], retain_until?: string}} Details */
/** @typedef {StoredFile & Details} FileDetails */

/** @typedef {{key: string, value?: string, hex?: string, revision: number | string, lease?: number | string}} Key */
/** @typedef {{token: number | string, holds: boolean, shared: boolean, who: string}} LockEntry */
/** @typedef {{address: string, state: string, reason?: string, weight: number, stale: boolean}} Instance */

/**
 * @typedef {object} Job
 * @property {string} name
 * @property {string} kind
 * @property {string} state
 * @property {string[]} command
 * @property {string | null} submitted
 * @property {Record<string, number>} counts
 * @property {string | null} owner
 * @property {boolean} disowned
 * @property {string | null} obstacle
 * @property {string | null} last_state
 * @property {string | null} last_result
 * @property {string | null} [update_failure]
 * @property {string} [schedule]
 * @property {string | null} [next]
 */
/**
 * @typedef {object} Task
 * @property {number} task
 * @property {string} state
 * @property {string | null} agent
 * @property {number | string} token
 * @property {string | null} started
 * @property {string | null} ended
 * @property {number} attempts
 * @property {number | null} exit_status
 * @property {number | null} signal
 * @property {string | null} message
 */
/** @typedef {{name: string, fits: boolean, reason: string | null}} Candidate */
/** @typedef {Job & {settings: string[], tasks: Task[], agents: Candidate[]}} JobDetails */
/**
 * @typedef {object} Agent
 * @property {string} name
 * @property {string} state
 * @property {string} host
 * @property {string} zone
 * @property {number} attempts
 * @property {number} cpus
 * @property {number} cpus_reserved
 * @property {number} memory
 * @property {number} memory_reserved
 * @property {string[]} labels
 */

/**
 * @typedef {{name: string, access: string, prefixes: string[], write_prefixes: string[], created?: string,
 *     last_connected: string | null, expires: string | null}} Client
 */
/** @typedef {{bucket: string, prefix: string, allow: string[], deny: string[]}} S3Right */
/**
 * @typedef {{name: string, id: string, access_key: string, created: string, created_by: string | null,
 *     create_buckets: boolean, rights: S3Right[]}} S3Key
 * @typedef {{folder: string, id: string, machine: string, directory: string, readable: boolean, state: string,
 *     last_sync: string | null, needs_attention: boolean, problems: Record<string, number>,
 *     examples: {problem: string, path: string, detail: string}[]}} SyncMachine
 */

/**
 * The result of each GET route.
 * @typedef {{
 *     session: Session,
 *     overview: Reading & Overview,
 *     ring: Ring,
 *     charts: {samples: Sample[]},
 *     events: {events: LogEvent[]},
 *     nodes: Reading & Nodes,
 *     tickets: {tickets: Ticket[]},
 *     buckets: {buckets: Bucket[], more: boolean, expiry_stalled: boolean},
 *     files: {files: StoredFile[], next: string | null},
 *     file: FileDetails,
 *     public: {public: 'no' | 'conditional' | 'yes' | 'unknown', sharing: boolean},
 *     versions: {versions: Version[], more: boolean},
 *     shares: {shares: Share[], next: string | null},
 *     spaces: {spaces: {name: string, keys: number, size: number, leases: number}[], more: boolean},
 *     keys: {keys: Key[], next: string | null},
 *     locks: {locks: {kind: string, name: string, entries: LockEntry[], more: boolean}[], more: boolean},
 *     queues: {queues: {name: string, waiting: number, taken: number, failed: number}[], more: boolean},
 *     services: {services: {name: string, instances: Instance[], more: boolean}[], more: boolean},
 *     sync: {machines: SyncMachine[], more: boolean},
 *     pools: {pools: string[]},
 *     jobs: {jobs: Job[], agents: Agent[]},
 *     job: JobDetails,
 *     'job/items': {items: {task: number, item: string}[]},
 *     'job/log': {output: {stream: string, text: string, lost: number}[], next: string | number, more: boolean},
 *     clients: {clients: Client[]},
 *     's3-keys': {keys: S3Key[], owners: {bucket: string, id: string}[], owners_complete: boolean},
 * }} Reads
 */

export {};
