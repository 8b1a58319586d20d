"""Generated from the headers of libshoal. To update it: python3 generate_abi.py >shoal/_abi.py"""

# ruff: noqa: E501, I001
from ctypes import POINTER, Structure, c_bool, c_char_p, c_int, c_int64, c_size_t, c_uint32, c_uint64, c_uint8, c_void_p
from typing import Any

FOREVER = 2**64 - 1
RECOVERY_KEY_SIZE = 91
VERSIONS_MAX = 100
CHOSEN_HOUR_MS = 3600001
AGE_UNKNOWN = 2**64 - 1
KIND_LOCK = 0
KIND_SEMAPHORE = 1
KIND_ELECTION = 2
QUEUE_DONE = 0
QUEUE_FAILED = 1
QUEUE_ABANDONED = 2
PENDING = 1
REWIND = 3
LAYOUT_FLAT = 0
LAYOUT_FS = 1
SSE_OFF = 1
SSE_DEFAULT = 2
SSE_REQUIRED = 3
STATE_SUCCEEDED = 2
IF_VALUE = 1
IF_REVISION = 3
IF_FILE_VERSION = 6
IF_FILE_ABSENT = 7
STEP_PUT = 32
STEP_ADD = 33
STEP_REMOVE = 34
STEP_GET = 35
STEP_PUT_FILE = 39
STEP_REMOVE_FILE = 40
EQUAL = 0
NOT_EQUAL = 1
LESS = 2
GREATER = 3
WATCH_KEY = 1
WATCH_RESET = 2
WATCH_PROGRESS = 3
TREE_TAKEN = 0
TREE_SECRET = 2
TREE_NODE = 3
TREE_SYNC_STATE = 4


class Node(Structure):
    _fields_ = [
        ("number", c_uint32),
        ("id", c_uint8 * 32),
        ("name", c_char_p),
        ("address", c_char_p),
        ("zone", c_char_p),
        ("host", c_char_p),
        ("state", c_int),
        ("state_name", c_char_p),
        ("reachable", c_bool),
        ("capacity", c_uint64),
        ("leaders", c_uint32),
        ("replicas", c_uint32),
        ("maintenance_ms", c_uint64),
        ("unreachable_ms", c_uint64),
        ("out_after_ms", c_uint64),
        ("disk", c_char_p),
        ("used", c_uint64),
        ("clock_offset_ms", c_int64),
        ("clock_ignored", c_bool),
        ("corruption_found", c_uint64),
        ("corruption_repaired", c_uint64),
        ("scrubbing", c_bool),
        ("scrub_permille", c_uint32),
        ("scrub_rows", c_uint64),
        ("scrub_chunks", c_uint64),
        ("scrub_corrupt", c_uint64),
        ("scrubbed_ms", c_uint64),
        ("usable", c_uint64),
        ("role", c_char_p),
        ("is_needed", c_bool),
        ("metadata_size", c_uint64),
        ("metadata_free", c_uint64),
    ]


class Reason(Structure):
    _fields_ = [
        ("name", c_char_p),
        ("health", c_int),
        ("text", c_char_p),
        ("remedy", c_char_p),
    ]


class Corruption(Structure):
    _fields_ = [
        ("kind", c_char_p),
        ("found", c_uint64),
        ("repaired", c_uint64),
    ]


class Swarm(Structure):
    _fields_ = [
        ("health", c_int),
        ("reasons", POINTER(Reason)),
        ("reason_count", c_size_t),
        ("id", c_uint8 * 32),
        ("self", c_uint32),
        ("epoch", c_uint64),
        ("replicas", c_uint32),
        ("arcs", c_uint32),
        ("arcs_healthy", c_uint32),
        ("arcs_under_replicated", c_uint32),
        ("arcs_leaderless", c_uint32),
        ("copies", POINTER(c_uint32)),
        ("copies_count", c_size_t),
        ("clocks_differ_ms", c_uint64),
        ("corruption", POINTER(Corruption)),
        ("corruption_count", c_size_t),
        ("nodes", POINTER(POINTER(Node))),
        ("node_count", c_size_t),
        ("coded_chunks", c_uint64),
        ("coded_bytes", c_uint64),
        ("usable", c_uint64),
        ("first_full", c_uint32),
        ("tolerance", c_char_p),
        ("tolerance_remedy", c_char_p),
        ("spare_nodes", c_uint32),
        ("host_tolerance", c_char_p),
        ("has_spare_host", c_bool),
        ("repair_left_bytes", c_uint64),
        ("repair_bytes_per_second", c_uint64),
        ("repair_left_ms", c_uint64),
        ("repair_limit", c_char_p),
    ]


class LockOptions(Structure):
    _fields_ = [
        ("size", c_size_t),
        ("ttl_ms", c_uint64),
        ("holder", c_char_p),
        ("shared", c_bool),
        ("guards", POINTER(c_char_p)),
        ("guard_count", c_size_t),
        ("token", c_uint64),
        ("grace_ms", c_uint64),
    ]


class LockEntry(Structure):
    _fields_ = [
        ("name", c_char_p),
        ("holder", c_char_p),
        ("holder_size", c_size_t),
        ("token", c_uint64),
        ("holds", c_bool),
        ("shared", c_bool),
    ]


class QueueOptions(Structure):
    _fields_ = [
        ("size", c_size_t),
        ("ttl_ms", c_uint64),
        ("holder", c_char_p),
        ("tries", c_uint64),
        ("retry_delay_ms", c_uint64),
        ("by_receipt", c_bool),
        ("failed", c_bool),
        ("padding", c_uint8 * 6),
        ("grace_ms", c_uint64),
    ]


class QueueJob(Structure):
    _fields_ = [
        ("space", c_char_p),
        ("key", c_char_p),
        ("value", c_void_p),
        ("value_size", c_size_t),
        ("receipt", c_uint64),
        ("tries", c_uint64),
    ]


class ServiceOptions(Structure):
    _fields_ = [
        ("size", c_size_t),
        ("info", c_char_p),
        ("ttl_ms", c_uint64),
        ("persistent", c_bool),
        ("record_revision", c_uint64),
        ("lease", c_uint64),
        ("known_lease", c_uint64),
    ]


class Instance(Structure):
    _fields_ = [
        ("address", c_char_p),
        ("info", c_char_p),
        ("lost", c_bool),
    ]


class OpenOptions(Structure):
    _fields_ = [
        ("size", c_size_t),
        ("dirs", POINTER(c_char_p)),
        ("dir_count", c_size_t),
        ("retry_ms", c_uint64),
        ("no_thread", c_bool),
        ("swarm", c_char_p),
        ("credentials", c_char_p),
        ("remote", c_bool),
        ("padding", c_uint8 * 7),
        ("peer", c_char_p),
        ("bandwidth", c_uint64),
        ("stale", c_bool),
        ("padding_2", c_uint8 * 7),
    ]


class Version(Structure):
    _fields_ = [
        ("bytes", c_uint8 * 16),
    ]


class Meta(Structure):
    _fields_ = [
        ("key", c_char_p),
        ("value", c_char_p),
    ]


class Attributes(Structure):
    _fields_ = [
        ("mode", c_uint32),
        ("mtime_ns", c_uint64),
        ("user", POINTER(c_uint8)),
        ("user_size", c_size_t),
    ]


class Digest(Structure):
    _fields_ = [
        ("bytes", c_uint8 * 32),
    ]


class System(Structure):
    _fields_ = [
        ("summary", POINTER(c_uint8)),
        ("summary_size", c_size_t),
        ("details", POINTER(c_uint8)),
        ("details_size", c_size_t),
    ]


class ObjectLock(Structure):
    _fields_ = [
        ("retention", c_int),
        ("until_ms", c_uint64),
        ("legal_hold", c_bool),
    ]


class File(Structure):
    _fields_ = [
        ("name", c_char_p),
        ("size", c_uint64),
        ("modified_ms", c_uint64),
        ("version", Version),
        ("digest", Digest),
        ("attributes", Attributes),
        ("meta", POINTER(Meta)),
        ("meta_count", c_size_t),
        ("composed", c_bool),
        ("is_folder", c_bool),
        ("is_old", c_bool),
        ("ended_ms", c_uint64),
        ("deduplicated", c_uint64),
        ("is_inline", c_bool),
        ("chunks", c_uint32),
        ("chunk_replicas_min", c_uint32),
        ("arc", c_uint32),
        ("leader", c_uint32),
        ("replicas", POINTER(c_uint32)),
        ("replica_count", c_size_t),
        ("system", System),
        ("lock", ObjectLock),
        ("revision", c_uint32),
        ("is_versioned", c_bool),
        ("is_marker", c_bool),
        ("key", c_char_p),
        ("part", c_uint32),
        ("sent", c_uint64),
        ("raw_size", c_uint64),
        ("has_sse", c_bool),
        ("has_customer_key", c_bool),
        ("is_sealed", c_bool),
        ("raw_content", c_void_p),
        ("is_automatic", c_bool),
    ]


class ChangeOptions(Structure):
    _fields_ = [
        ("size", c_size_t),
        ("if_absent", c_bool),
        ("if_version", Version),
        ("fence_lock", c_char_p),
        ("fence_token", c_uint64),
        ("attributes", Attributes),
        ("meta", POINTER(Meta)),
        ("meta_count", c_size_t),
        ("expected_size", c_uint64),
        ("rewindable", c_bool),
        ("purge", c_bool),
        ("version", Version),
        ("as_object", c_bool),
        ("system", System),
        ("lock", ObjectLock),
        ("bypass_governance", c_bool),
        ("upload", Version),
        ("part", c_uint32),
        ("offer_digests", c_bool),
        ("padding", c_uint8 * 7),
    ]


class GetOptions(Structure):
    _fields_ = [
        ("size", c_size_t),
        ("version", Version),
        ("offset", c_uint64),
        ("length", c_uint64),
        ("resume", c_bool),
        ("as_object", c_bool),
        ("window", c_uint32),
        ("raw", c_bool),
        ("hash_once", c_bool),
        ("padding", c_uint8 * 6),
        ("trust_checksums", c_bool),
        ("padding_2", c_uint8 * 7),
    ]


class Piece(Structure):
    _fields_ = [
        ("name", c_char_p),
        ("version", Version),
        ("offset", c_uint64),
        ("length", c_uint64),
        ("part", c_uint32),
    ]


class ListOptions(Structure):
    _fields_ = [
        ("size", c_size_t),
        ("folders", c_bool),
        ("old_versions", c_bool),
        ("end_times", c_bool),
        ("page_size", c_uint32),
        ("delimiter", c_char_p),
        ("after", c_char_p),
        ("after_version", Version),
        ("as_object", c_bool),
        ("uploads", c_bool),
        ("padding", c_uint8 * 6),
        ("after_ms", c_uint64),
        ("next_version", Version),
        ("raw_contents", c_bool),
        ("padding2", c_uint8 * 7),
    ]


class BucketSettings(Structure):
    _fields_ = [
        ("changed_ms", c_uint64),
        ("versions", c_uint32),
        ("keep_ms", c_uint64),
        ("files_max", c_uint64),
        ("bytes_max", c_uint64),
    ]


class BucketRecord(Structure):
    _fields_ = [
        ("created_ms", c_uint64),
        ("owner", c_char_p),
        ("versioning", c_int),
        ("object_lock", c_bool),
        ("default_retention", c_int),
        ("default_days", c_uint32),
        ("default_years", c_uint32),
    ]


class Bucket(Structure):
    _fields_ = [
        ("name", c_char_p),
        ("settings", BucketSettings),
        ("files", c_uint64),
        ("bytes", c_uint64),
        ("old_versions", c_uint64),
        ("old_bytes", c_uint64),
        ("record", BucketRecord),
        ("retained", c_uint64),
        ("is_automatic", c_bool),
        ("undo_ms", c_uint64),
        ("history_ms", c_uint64),
    ]


class KeyId(Structure):
    _fields_ = [
        ("bytes", c_uint8 * 16),
    ]


class BucketOptions(Structure):
    _fields_ = [
        ("size", c_size_t),
        ("owner", c_char_p),
        ("created_ms", c_uint64),
        ("adopt", c_bool),
        ("if_created_ms", c_uint64),
        ("versioning", c_int),
        ("object_lock", c_bool),
        ("default_retention", c_int),
        ("default_days", c_uint32),
        ("default_years", c_uint32),
        ("padding", c_uint8 * 4),
        ("layout", c_uint64),
        ("key_id", KeyId),
        ("sse", c_uint64),
    ]


class JobSecret(Structure):
    _fields_ = [
        ("bytes", c_uint8 * 32),
    ]


class JobPin(Structure):
    _fields_ = [
        ("version", Version),
        ("digest", Digest),
    ]


class JobSpec(Structure):
    _fields_ = [
        ("size", c_size_t),
        ("name", c_char_p),
        ("kind", c_int),
        ("command", POINTER(c_char_p)),
        ("environment", POINTER(c_char_p)),
        ("settings", POINTER(c_char_p)),
        ("needs", POINTER(c_char_p)),
        ("selector", POINTER(c_char_p)),
        ("inputs", POINTER(c_char_p)),
        ("outputs", POINTER(c_char_p)),
        ("cpu_milli", c_uint32),
        ("memory_bytes", c_uint64),
        ("grace_ms", c_uint64),
        ("tries", c_uint32),
        ("movable", c_bool),
        ("items", POINTER(c_char_p)),
        ("item_count", c_size_t),
        ("pins", POINTER(JobPin)),
        ("all", c_bool),
        ("attached", c_bool),
        ("lifetime_ms", c_uint64),
        ("count", c_uint32),
        ("exclusive", c_bool),
        ("schedule", c_char_p),
        ("zone", c_char_p),
        ("zone_rules", c_char_p),
        ("healthy_ms", c_uint64),
    ]


class JobKey(Structure):
    _fields_ = [
        ("bytes", c_uint8 * 32),
    ]


class JobInfo(Structure):
    _fields_ = [
        ("spec", POINTER(JobSpec)),
        ("state", c_int),
        ("id", c_uint64),
        ("generation", c_uint64),
        ("files", c_char_p),
        ("key", JobKey),
        ("submitted_ms", c_uint64),
        ("expires_ms", c_uint64),
        ("tasks", c_uint64),
        ("pending", c_uint64),
        ("running", c_uint64),
        ("ready", c_uint64),
        ("succeeded", c_uint64),
        ("failed", c_uint64),
        ("lost", c_uint64),
        ("stopped", c_uint64),
        ("outdated", c_uint64),
        ("next_ms", c_uint64),
        ("skipped", c_uint64),
        ("obstacle", c_char_p),
        ("updating", c_bool),
        ("rolled_back", c_bool),
        ("update_failure", c_char_p),
        ("opened", c_uint64),
        ("list", c_void_p),
        ("list_size", c_size_t),
        ("list_file", c_char_p),
        ("owner", c_char_p),
        ("needs_rights", c_bool),
        ("disowned", c_bool),
    ]


class TaskInfo(Structure):
    _fields_ = [
        ("task", c_uint64),
        ("state", c_int),
        ("ready", c_bool),
        ("moving", c_bool),
        ("agent", c_char_p),
        ("token", c_uint64),
        ("generation", c_uint64),
        ("files", c_char_p),
        ("started_ms", c_uint64),
        ("ended_ms", c_uint64),
        ("exit_status", c_int),
        ("signal", c_int),
        ("message", c_char_p),
        ("log_size", c_uint64),
        ("attempts", c_uint32),
        ("failures", c_uint32),
        ("evictions", c_uint32),
        ("tick_ms", c_uint64),
        ("state_token", c_uint64),
        ("unhealthy", c_bool),
    ]


class Key(Structure):
    _fields_ = [
        ("key", c_char_p),
        ("value", c_void_p),
        ("key_size", c_size_t),
        ("value_size", c_size_t),
        ("revision", c_uint64),
        ("created", c_uint64),
        ("version", c_uint64),
        ("lease", c_uint64),
        ("step", c_uint32),
        ("previous", c_void_p),
    ]


class ReadOptions(Structure):
    _fields_ = [
        ("size", c_size_t),
        ("prefix", c_bool),
        ("end", c_char_p),
        ("revision", c_uint64),
        ("incarnation", c_uint64),
        ("stale", c_bool),
        ("padding", c_uint8 * 7),
        ("limit", c_uint64),
        ("value_size_max", c_uint64),
        ("wait_ms", c_uint64),
        ("count", c_bool),
        ("previous", c_bool),
        ("padding_2", c_uint8 * 6),
        ("local", c_bool),
        ("padding_3", c_uint8 * 7),
    ]


class WriteOptions(Structure):
    _fields_ = [
        ("size", c_size_t),
        ("id", c_char_p),
        ("if_absent", c_bool),
        ("if_revision", c_uint64),
        ("lease", c_uint64),
        ("ttl_ms", c_uint64),
        ("prefix", c_bool),
        ("padding", c_uint8 * 7),
    ]


class Step(Structure):
    _fields_ = [
        ("kind", c_int),
        ("relation", c_int),
        ("space", c_char_p),
        ("key", c_char_p),
        ("end", c_char_p),
        ("value", c_char_p),
        ("value_size", c_size_t),
        ("number", c_uint64),
        ("add", c_int64),
        ("least", c_int64),
        ("most", c_int64),
        ("prefix", c_bool),
        ("bounded", c_bool),
        ("otherwise", c_bool),
    ]


class TxnResult(Structure):
    _fields_ = [
        ("space", c_char_p),
        ("succeeded", c_bool),
        ("truncated", c_bool),
        ("revision", c_uint64),
        ("changes", c_uint32),
        ("repeated", c_bool),
        ("note", c_char_p),
    ]


class WatchEvent(Structure):
    _fields_ = [
        ("kind", c_int),
        ("key", POINTER(Key)),
        ("since", c_uint64),
        ("revision", c_uint64),
        ("incarnation", c_uint64),
        ("age_ms", c_uint64),
        ("listing", c_bool),
        ("listed", c_bool),
    ]


class Lease(Structure):
    _fields_ = [
        ("id", c_uint64),
        ("renewed_at_ms", c_uint64),
        ("expires_at_ms", c_uint64),
        ("overdue", c_bool),
    ]


class CounterOptions(Structure):
    _fields_ = [
        ("size", c_size_t),
        ("id", c_char_p),
        ("bounded", c_bool),
        ("least", c_int64),
        ("most", c_int64),
    ]


class StoragePolicy(Structure):
    _fields_ = [
        ("size", c_size_t),
        ("changed_ms", c_uint64),
        ("storage_class", c_int),
        ("after_ms", c_uint64),
        ("compression", c_int),
        ("padding", c_uint8 * 4),
    ]


# The type of the result, and then those of the arguments.
FUNCTIONS: dict[str, list[Any]] = {
    "shoal_health_name": [c_char_p, c_int],
    "shoal_status_get": [c_void_p, c_void_p, c_bool],
    "shoal_status_result": [c_int, c_void_p, POINTER(c_void_p)],
    "shoal_lock": [c_void_p, c_void_p, c_char_p, c_uint64, POINTER(LockOptions)],
    "shoal_semaphore": [c_void_p, c_void_p, c_char_p, c_uint32, c_uint64, POINTER(LockOptions)],
    "shoal_elect": [c_void_p, c_void_p, c_char_p, c_uint64, POINTER(LockOptions)],
    "shoal_barrier": [c_void_p, c_void_p, c_char_p, c_uint32, c_uint64, POINTER(LockOptions)],
    "shoal_unlock": [c_int, c_void_p],
    "shoal_lock_list": [c_void_p, c_void_p, c_int, c_char_p],
    "shoal_lock_next": [c_int, c_void_p, POINTER(c_void_p)],
    "shoal_queue_push": [c_void_p, c_void_p, c_char_p, c_void_p, c_size_t, c_char_p],
    "shoal_queue_list": [c_void_p, c_void_p, c_char_p, POINTER(QueueOptions)],
    "shoal_queue_pop": [c_void_p, c_void_p, c_char_p, c_uint64, POINTER(QueueOptions)],
    "shoal_queue_take": [c_void_p, c_void_p, c_char_p, c_uint64, POINTER(QueueOptions)],
    "shoal_queue_job": [c_int, c_void_p, POINTER(c_void_p)],
    "shoal_queue_finish": [c_int, c_void_p, c_int],
    "shoal_service_register": [c_void_p, c_void_p, c_char_p, c_char_p, POINTER(ServiceOptions)],
    "shoal_service_state": [c_int, c_void_p, POINTER(c_void_p)],
    "shoal_service_update": [c_int, c_void_p, c_char_p],
    "shoal_service_leave": [c_int, c_void_p],
    "shoal_service_deregister": [c_void_p, c_void_p, c_char_p, c_char_p],
    "shoal_service_list": [c_void_p, c_void_p, c_char_p],
    "shoal_service_next": [c_int, c_void_p, POINTER(c_void_p)],
    "shoal_status_name": [c_char_p, c_int],
    "shoal_status_is_transient": [c_bool, c_int],
    "shoal_release": [c_char_p],
    "shoal_open": [c_int, POINTER(OpenOptions), POINTER(c_void_p)],
    "shoal_close": [None, c_void_p],
    "shoal_error": [c_char_p],
    "shoal_stale_age": [c_uint64, c_void_p],
    "shoal_connect": [c_void_p, c_void_p],
    "shoal_wait": [c_int, c_void_p],
    "shoal_op_free": [None, c_void_p],
    "shoal_op_error": [c_char_p, c_void_p],
    "shoal_op_set_timeout": [c_void_p, c_void_p, c_uint64],
    "shoal_op_set_wait": [c_void_p, c_void_p, c_uint64],
    "shoal_op_notify": [c_void_p, c_void_p, c_void_p, c_void_p],
    "shoal_run": [c_int, c_void_p, c_uint64],
    "shoal_fd": [c_int, c_void_p],
    "shoal_poll_timeout": [c_int, c_void_p],
    "shoal_bucket_key_id": [c_void_p, c_void_p, c_char_p],
    "shoal_bucket_key_id_result": [c_int, c_void_p, POINTER(KeyId)],
    "shoal_protect_sse": [None, c_void_p, c_bool],
    "shoal_bucket_key_generate": [c_int, c_char_p],
    "shoal_bucket_key_parse": [c_int, c_char_p, c_size_t, POINTER(KeyId)],
    "shoal_bucket_key_import": [c_int, c_char_p, c_char_p, c_size_t],
    "shoal_bucket_key_export": [c_int, c_char_p, c_char_p],
    "shoal_bucket_key_forget": [c_int, c_char_p],
    "shoal_check_name": [c_int, c_char_p, c_size_t, c_char_p],
    "shoal_file_info": [c_int, c_void_p, POINTER(c_void_p)],
    "shoal_put_bytes": [c_void_p, c_void_p, c_char_p, c_void_p, c_size_t, POINTER(ChangeOptions)],
    "shoal_put": [c_void_p, c_void_p, c_char_p, POINTER(ChangeOptions)],
    "shoal_write": [c_int, c_void_p, c_void_p, c_size_t, POINTER(c_size_t)],
    "shoal_write_end": [c_int, c_void_p],
    "shoal_get": [c_void_p, c_void_p, c_char_p, POINTER(GetOptions)],
    "shoal_read": [c_int, c_void_p, POINTER(c_void_p), POINTER(c_size_t)],
    "shoal_get_have": [c_int, c_void_p, c_void_p, c_size_t],
    "shoal_stat": [c_void_p, c_void_p, c_char_p, POINTER(Version)],
    "shoal_head": [c_void_p, c_void_p, c_char_p, POINTER(Version)],
    "shoal_remove": [c_void_p, c_void_p, c_char_p, POINTER(ChangeOptions)],
    "shoal_restore": [c_void_p, c_void_p, c_char_p, POINTER(ChangeOptions)],
    "shoal_copy": [c_void_p, c_void_p, c_char_p, c_char_p, POINTER(ChangeOptions)],
    "shoal_move": [c_void_p, c_void_p, c_char_p, c_char_p, POINTER(ChangeOptions)],
    "shoal_compose": [c_void_p, c_void_p, c_char_p, POINTER(c_char_p), c_size_t, POINTER(ChangeOptions)],
    "shoal_upload_begin": [c_void_p, c_void_p, c_char_p, POINTER(ChangeOptions)],
    "shoal_upload_complete": [c_void_p, c_void_p, c_char_p, POINTER(Version), POINTER(Piece), c_size_t, POINTER(ChangeOptions)],
    "shoal_upload_append": [c_void_p, c_void_p, POINTER(File), POINTER(Version), c_uint64],
    "shoal_upload_abort": [c_void_p, c_void_p, c_char_p, POINTER(Version)],
    "shoal_list": [c_void_p, c_void_p, c_char_p, POINTER(ListOptions)],
    "shoal_file_next": [c_int, c_void_p, POINTER(c_void_p)],
    "shoal_bucket_list": [c_void_p, c_void_p, c_char_p],
    "shoal_bucket_next": [c_int, c_void_p, POINTER(c_void_p)],
    "shoal_bucket_set": [c_void_p, c_void_p, c_char_p, POINTER(BucketSettings)],
    "shoal_bucket_create": [c_void_p, c_void_p, c_char_p, POINTER(BucketOptions)],
    "shoal_bucket_update": [c_void_p, c_void_p, c_char_p, POINTER(BucketOptions)],
    "shoal_bucket_delete": [c_void_p, c_void_p, c_char_p, POINTER(BucketOptions)],
    "shoal_job_submit": [c_void_p, c_void_p, c_char_p, POINTER(JobSpec), POINTER(JobSecret)],
    "shoal_job_stop": [c_void_p, c_void_p, c_char_p, c_char_p],
    "shoal_job_remove": [c_void_p, c_void_p, c_char_p, c_char_p],
    "shoal_job_state_name": [c_char_p, c_int],
    "shoal_pool_watch": [c_void_p, c_void_p, c_char_p],
    "shoal_pool_next": [c_int, c_void_p, POINTER(c_uint64)],
    "shoal_pool_job": [c_int, c_void_p, c_char_p, c_size_t, POINTER(c_void_p)],
    "shoal_pool_task": [c_int, c_void_p, c_char_p, c_size_t, POINTER(c_void_p)],
    "shoal_kv_get": [c_void_p, c_void_p, c_char_p, c_char_p, POINTER(ReadOptions)],
    "shoal_kv_list": [c_void_p, c_void_p, c_char_p, c_char_p, POINTER(ReadOptions)],
    "shoal_key_next": [c_int, c_void_p, POINTER(c_void_p)],
    "shoal_kv_put": [c_void_p, c_void_p, c_char_p, c_char_p, c_void_p, c_size_t, POINTER(WriteOptions)],
    "shoal_kv_remove": [c_void_p, c_void_p, c_char_p, c_char_p, POINTER(WriteOptions)],
    "shoal_txn": [c_void_p, c_void_p, c_char_p, POINTER(Step), c_size_t, c_char_p],
    "shoal_txn_result": [c_int, c_void_p, POINTER(c_void_p)],
    "shoal_watch": [c_void_p, c_void_p, c_char_p, c_char_p, POINTER(ReadOptions)],
    "shoal_watch_next": [c_int, c_void_p, POINTER(c_void_p)],
    "shoal_lease_state": [c_int, c_void_p, POINTER(c_void_p)],
    "shoal_counter_get": [c_void_p, c_void_p, c_char_p],
    "shoal_counter_add": [c_void_p, c_void_p, c_char_p, c_int64, POINTER(CounterOptions)],
    "shoal_counter_set": [c_void_p, c_void_p, c_char_p, c_int64, POINTER(CounterOptions)],
    "shoal_counter_value": [c_int, c_void_p, POINTER(c_int64), POINTER(c_uint64)],
    "shoal_bucket_storage": [c_void_p, c_void_p, c_char_p],
    "shoal_bucket_storage_result": [c_int, c_void_p, POINTER(c_void_p)],
    "shoal_bucket_set_storage": [c_void_p, c_void_p, c_char_p, POINTER(StoragePolicy)],
    "shoal_stored_size": [c_void_p, c_void_p, c_char_p, POINTER(Version)],
    "shoal_stored_size_result": [c_int, c_void_p, POINTER(c_uint64), POINTER(c_bool)],
    "shoal_local_attributes": [c_int, c_char_p, POINTER(Attributes)],
    "shoal_local_permissions": [c_int, POINTER(Attributes)],
    "shoal_check_local_directory": [c_int, c_void_p, c_char_p],
    "shoal_tree_open": [c_int, c_void_p, c_char_p, c_bool, POINTER(c_void_p)],
    "shoal_tree_close": [None, c_void_p],
    "shoal_tree_judge": [c_int, c_void_p, c_char_p, c_bool, POINTER(c_int)],
    "shoal_tree_review": [c_int, c_void_p],
    "shoal_tree_add_rules": [c_int, c_void_p, c_char_p, c_char_p, c_size_t],
}
