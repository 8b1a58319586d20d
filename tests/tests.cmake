# Every tests/unit/*/test_*.c is one program. Those named test_uv_* run on the real ports; those in tests/sim run whole
# nodes on the simulated ones; those in tests/port run on either; the rest is pure and links no port at all. tests/run.sh
# runs everything by its labels:
#   unit, sim, lint    what the name says
#   scenarios, seeds   runs of shoal-simnet: the scenarios, and the seeds 1 to 24
#   e2e                real nodes, as processes
#   check              in the default run; see the end of this file
#   http               tests a gateway on libmicrohttpd
#   slow               not in the stages "check" and "dev"
#   heavy              named in heavy.txt, and so left to releases
#   fuzz, distributions  the tests of those stages
#   previous           a test of the previous release
#   threads            has threads: run under the thread sanitizer too
enable_testing()
set(tests ${CMAKE_CURRENT_SOURCE_DIR}/tests)
set(unsampled_timeout 7200) # for a test that takes a sample of its own, which SAMPLE_ALL turns off
# What has threads, and nothing else, so that the thread sanitizer's build stays small.
add_custom_target(threaded)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${tests}/heavy.txt)
file(STRINGS ${tests}/heavy.txt heavy_tests REGEX "^[a-z]")
list(TRANSFORM heavy_tests REPLACE " .*" "")

# Adds a test that may skip itself.
function(add_checked_test name)
  add_test(NAME ${name} COMMAND ${ARGN})
  set_tests_properties(${name} PROPERTIES SKIP_RETURN_CODE 77)
  # A shell goes on after a misspelt check, and Python after a failed assertion in a thread.
  set_property(TEST ${name} PROPERTY FAIL_REGULAR_EXPRESSION "\\.sh: [0-9]+: [^ ]+: not found" "Exception in thread")
endfunction()

# The programs that the default run needs.
add_custom_target(checked)
add_dependencies(checked shoal)

# These scripts need only the program, and none of its optional parts. A build that lacks a part has no other tests.
set(core_scripts bucket_storage coded_disks compat_store7 coordination file_commands growth resumed story trees versions)
if(absent_parts)
  list(TRANSFORM core_scripts PREPEND test_)
  if(NOT present_parts)
    list(APPEND core_scripts absent_parts)
  endif()
  foreach(script ${core_scripts})
    string(REGEX REPLACE "^test_" "" name ${script})
    add_checked_test(e2e_${name} sh ${tests}/e2e/${script}.sh)
    set_tests_properties(e2e_${name} PROPERTIES LABELS e2e TIMEOUT 900 ENVIRONMENT SHOAL=$<TARGET_FILE:shoal>)
  endforeach()
  return()
endif()

add_library(test_runner STATIC ${tests}/unit/test.c ${tests}/unit/test_main.c)
target_link_libraries(test_runner PUBLIC shoal_crypto PkgConfig::CMOCKA PRIVATE shoal_options)
if(CMOCKA_VERSION VERSION_GREATER_EQUAL 2) # It deprecates assertions whose successors version 1.1 lacks.
  target_compile_definitions(test_runner PUBLIC CMOCKA_DISABLE_DEPRECATION_WARNINGS)
endif()

function(shoal_test name sources library)
  add_executable(${name} ${sources})
  target_link_libraries(${name} PRIVATE test_runner ${library} shoal_options)
  # Test code takes longer to optimize than to run.
  target_compile_options(${name} PRIVATE $<$<CONFIG:RelWithDebInfo,Release>:-O1>)
  add_checked_test(${name} ${CMAKE_CROSSCOMPILING_EMULATOR} $<TARGET_FILE:${name}>)
  set_tests_properties(${name} PROPERTIES LABELS "${ARGN}" TIMEOUT 600)
  if("threads" IN_LIST ARGN)
    add_dependencies(threaded ${name})
  endif()
endfunction()

file(GLOB unit_tests CONFIGURE_DEPENDS ${tests}/unit/*/test_*.c)
if(NOT SHOAL_SYSTEM STREQUAL "linux")
  list(FILTER unit_tests EXCLUDE REGEX "/test_(resources|store_extents|store_holes|warm)\\.c$") # cgroups, holes and pread
endif()
foreach(source ${unit_tests})
  get_filename_component(name ${source} NAME_WE)
  if(name MATCHES "^test_uv_|_threads$|^test_cli_(s3_md5|log_writer)$")
    shoal_test(${name} ${source} shoal_uv unit threads)
  elseif(name MATCHES "^test_(client_(negotiation|remote|sealed_put|verdict)$|cron$|jobs?_)")
    shoal_test(${name} ${source} shoal_jobs unit)
  elseif(name STREQUAL "test_fate")
    shoal_test(${name} ${source} shoal_recovery unit)
  elseif(name STREQUAL "test_retention")
    shoal_test(${name} ${source} shoal_decisions unit)
  elseif(name STREQUAL "test_resources")
    shoal_test(${name} ${source} shoal_system unit)
  elseif(name MATCHES "^test_(raft_|rights$|fs_holder$|put_decisions$)") # these need the disk of a bare core, or the simulated ports
    shoal_test(${name} ${source} shoal_scenarios unit)
  else()
    shoal_test(${name} ${source} shoal_node unit)
  endif()
  if(name MATCHES "^test_cli_")
    target_link_libraries(${name} PRIVATE shoal_cli)
  endif()
endforeach()
# Only these get the path of the tree, so that clones share the other objects through ccache.
set_property(TARGET test_cli_two_way test_command_golden test_metrics test_wire_docs test_wire_golden
             APPEND PROPERTY COMPILE_DEFINITIONS SOURCE_TOP="${CMAKE_CURRENT_SOURCE_DIR}")
add_library(shoal_follower OBJECT EXCLUDE_FROM_ALL cli/sync/watch/follow_events.c) # Otherwise, Linux follows with inotify.
target_link_libraries(shoal_follower PRIVATE shoal_cli shoal_options)
target_link_libraries(test_cli_follow_events PRIVATE shoal_follower)
target_link_options(test_cli_reclaim PRIVATE LINKER:--wrap=holdings_read,--wrap=shoal_kv_list,--wrap=shoal_key_next)
target_link_options(test_cli_etcd_feed PRIVATE LINKER:--wrap=etcd_read,--wrap=uv_now)
target_link_libraries(test_cli_dns PRIVATE ${LDNS_LINK_LIBRARIES})
target_link_libraries(test_cli_grpc PRIVATE gnutls nghttp2)
target_link_libraries(test_cli_grpc_json PRIVATE gnutls)
add_test(NAME test_digest_many_fallback COMMAND test_digest_many)
set_tests_properties(test_digest_many_fallback PROPERTIES LABELS unit
                     ENVIRONMENT GLIBC_TUNABLES=glibc.cpu.hwcaps=-AVX512F,-AVX2)
file(GLOB harness_tests CONFIGURE_DEPENDS ${tests}/unit/harness/test_*.sh)
foreach(script ${harness_tests})
  get_filename_component(name ${script} NAME_WE)
  add_test(NAME ${name} COMMAND sh ${script})
  set_tests_properties(${name} PROPERTIES LABELS unit)
endforeach()

# What the headers of node/port promise: a suite for each port, run in each of the two worlds.
foreach(port clock random net disk)
  shoal_test(port_${port}_uv "${tests}/port/${port}.c;${tests}/port/world_uv.c" shoal_uv unit threads)
  shoal_test(port_${port}_sim "${tests}/port/${port}.c;${tests}/port/world_sim.c" shoal_world unit)
endforeach()

file(GLOB sim_tests CONFIGURE_DEPENDS ${tests}/sim/test_*.c)
foreach(source ${sim_tests})
  get_filename_component(name ${source} NAME_WE)
  shoal_test(${name} ${source} shoal_scenarios sim)
endforeach()
# These start no node, so nothing else asks for the ports, which precede the node on the link line.
foreach(name test_rights test_fs_holder test_put_decisions test_sim_slots)
  target_link_options(${name} PRIVATE LINKER:--undefined=sim_fixture_new)
endforeach()

# The shipped `shoal sync` on a modelled disk and folder. The linker replaces each function that the models define.
if(SHOAL_SYSTEM STREQUAL "linux")
  file(GLOB model_sources CONFIGURE_DEPENDS ${tests}/sync/*.c)
  add_library(shoal_sync_models OBJECT ${model_sources})
  target_link_libraries(shoal_sync_models PRIVATE shoal_cli shoal_world shoal_options)
  target_compile_options(shoal_sync_models PRIVATE -O1 -Wno-unused-parameter)
  set(policies one_way two_way)
  set(names test_sync_seeds test_two_way_seeds)
  foreach(policy name IN ZIP_LISTS policies names)
    file(GLOB sync_sources CONFIGURE_DEPENDS ${tests}/sync/${policy}/*.c)
    set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${model_sources} ${sync_sources})
    add_executable(${name} ${sync_sources})
    target_link_libraries(${name} PRIVATE shoal_sync_models shoal_cli shoal_world shoal_options)
    target_compile_options(${name} PRIVATE -O1 -Wno-unused-parameter)
    foreach(source ${model_sources} ${sync_sources})
      file(READ ${source} text)
      string(REGEX MATCHALL "\n(REPLACE\\([^,]+, |FORTIFIED\\()[a-z0-9_]+" replaced "${text}")
      list(TRANSFORM replaced REPLACE "^.*[ (]" "LINKER:--wrap=")
      target_link_options(${name} PRIVATE ${replaced})
    endforeach()
    add_test(NAME ${name} COMMAND ${name})
    set_tests_properties(${name} PROPERTIES LABELS unit TIMEOUT 600)
  endforeach()
endif()

# Seeded runs of whole swarms, in as many tests as make good use of the processors; each takes its share of the seeds.
if(TARGET shoal-simnet)
  set(seed_tests 8)
  foreach(part RANGE 1 ${seed_tests})
    add_test(NAME sim_seeds_${part} COMMAND sh ${tests}/sim/seeds.sh $<TARGET_FILE:shoal-simnet> ${part} ${seed_tests})
    set_tests_properties(sim_seeds_${part} PROPERTIES LABELS "sim;seeds;slow" TIMEOUT 1200 COST 100)
    if(SHOAL_SANITIZE OR SHOAL_COVERAGE) # Its findings depend on the code that runs, not on how often it runs.
      set_tests_properties(sim_seeds_${part} PROPERTIES ENVIRONMENT "SIM_SEEDS=${seed_tests};SIM_MINUTES=2")
    endif()
  endforeach()
endif()

if(NOT SHOAL_SANITIZE)
  add_test(NAME sim_short_seed COMMAND shoal-simnet --seed 1 --minutes 2 --twice)
  set_tests_properties(sim_short_seed PROPERTIES LABELS sim TIMEOUT 600 COST 100)

  foreach(kind dead-disks dead-majority dead-root dead-stale dead-rewritten dead-removed dead-in-turn role-change coding-change
               rotten-chunks rotten-rows bad-page sole-voter rolled-back)
    string(REPLACE - _ name sim_disaster_${kind})
    add_test(NAME ${name} COMMAND $<TARGET_FILE:shoal-simnet> --disaster ${kind} --seeds 1..4)
    set_tests_properties(${name} PROPERTIES LABELS "sim;slow" TIMEOUT 600)
  endforeach()
  add_test(NAME sim_disaster_household COMMAND $<TARGET_FILE:shoal-simnet> --disaster household --seeds 1..24)
  set_tests_properties(sim_disaster_household PROPERTIES LABELS "sim;slow" TIMEOUT 600)

  # The histories of simnet/absences, by the number of absences and the replica count.
  foreach(part one/2 one/3 one/5 two/3 two/5)
    string(REPLACE / _ name sim_absences_${part})
    add_test(NAME ${name} COMMAND sh ${tests}/sim/absences.sh $<TARGET_FILE:shoal-simnet> ${part}: 20)
    set_tests_properties(${name} PROPERTIES LABELS "sim;slow" TIMEOUT ${unsampled_timeout} COST 100)
  endforeach()

  # The cases of simnet/disasters/rollbacks.h, by the number of nodes.
  foreach(part "2;*:??/*" "3;*:???/*" "4;*:????/*" "5;*:?????/*" "split;one/3:rdc[cC][cd]/wait")
    list(GET part 0 name)
    list(GET part 1 pattern)
    add_test(NAME sim_rollbacks_${name} COMMAND $<TARGET_FILE:shoal-simnet> --rollbacks "${pattern}")
    set_tests_properties(sim_rollbacks_${name} PROPERTIES LABELS "sim;slow" TIMEOUT 14400 COST 100)
  endforeach()

  foreach(number RANGE 1 4)
    add_test(NAME sim_fresh_seed_${number} COMMAND sh ${tests}/sim/fresh_seed.sh $<TARGET_FILE:shoal-simnet> ${number})
    set_tests_properties(sim_fresh_seed_${number} PROPERTIES LABELS slow TIMEOUT 1200 COST 50)
  endforeach()

  # Three mutations, and a sample that changes with each commit; all of them are tried by hand, see tests/README.md.
  if(CMAKE_GENERATOR STREQUAL "Ninja")
    add_test(NAME sim_mutate COMMAND sh ${tests}/sim/mutate.sh --seeds 1 --limit 1
             --only vote-forgotten,leader-counts-unsynced,commit-unverified ${CMAKE_BINARY_DIR})
    set_tests_properties(sim_mutate PROPERTIES LABELS sim TIMEOUT 300 RESOURCE_LOCK mutants COST 50)
    add_test(NAME sim_mutate_sample COMMAND sh ${tests}/sim/mutate.sh --sample 10 ${CMAKE_BINARY_DIR})
    set_tests_properties(sim_mutate_sample PROPERTIES LABELS "sim;slow" TIMEOUT ${unsampled_timeout}
                         RESOURCE_LOCK mutants COST 100)
  endif()
endif()

# Every scenario from one seed. The stage "dev" has the first part.
set(scenario_tests 10)
foreach(part RANGE 1 ${scenario_tests})
  add_test(NAME sim_scenarios_${part} COMMAND sh ${tests}/sim/scenarios.sh $<TARGET_FILE:shoal-simnet> ${part} ${scenario_tests})
  set_tests_properties(sim_scenarios_${part} PROPERTIES LABELS "sim;scenarios" TIMEOUT 1200 COST 50)
  if(part GREATER 1)
    set_property(TEST sim_scenarios_${part} APPEND PROPERTY LABELS slow)
  endif()
endforeach()
# So many seeds reach each step of each operation once.
add_test(NAME sim_steps COMMAND sh ${tests}/sim/steps.sh $<TARGET_FILE:shoal-simnet> 1 34)
set_tests_properties(sim_steps PROPERTIES LABELS "sim;slow" TIMEOUT 600 COST 100)

# Each script gets the program as $SHOAL, and beside it the programs of the same folder: peers that misbehave. They wait
# most of the time, so some run side by side; those that measure or build have the machine to themselves.
if(TARGET shoal)
  add_dependencies(threaded shoal)
  file(GLOB e2e_tools CONFIGURE_DEPENDS ${tests}/e2e/*.c)
  foreach(source ${e2e_tools})
    get_filename_component(name ${source} NAME_WE)
    add_executable(${name} ${source})
    target_link_libraries(${name} PRIVATE shoal_cli shoal_options)
    add_dependencies(threaded ${name})
  endforeach()
  target_link_libraries(check_history PRIVATE shoal_judges)
  target_link_libraries(liar PRIVATE shoal_station)
  # Its row codecs need the ports, which precede them on the link line. 'shoal node' links all of them.
  target_link_options(read_rows PRIVATE LINKER:--undefined=command_node)
  # Loaded before the C library, so it is compiled without what the programs are.
  foreach(name bad_sector changing_file fail_malloc hang_disk lmdb_one other_storage restricted_system
               signal_at_size slow_reads slow_terminal stop_reply stop_send suspend)
    add_library(${name} MODULE ${tests}/e2e/preload/${name}.c)
    target_compile_definitions(${name} PRIVATE _GNU_SOURCE)
  endforeach()
  # A layer below a node that forgets what was not synced; loaded in front of the C library.
  add_library(cut_record MODULE ${tests}/e2e/powercut/cut_record.c)
  set_target_properties(cut_record PROPERTIES PREFIX "" LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR})
  target_link_libraries(cut_record PRIVATE shoal_options ${CMAKE_DL_LIBS})
  add_executable(cut_crash ${tests}/e2e/powercut/cut_crash.c)
  target_link_libraries(cut_crash PRIVATE shoal_options)
  if(TARGET shoal-portable AND SHOAL_REQUIRE_TESTS AND EXISTS /etc/debian_version) # for test_slow_tarball.sh
    set_target_properties(shoal-portable PROPERTIES EXCLUDE_FROM_ALL OFF)
  endif()
  file(GLOB e2e_tests CONFIGURE_DEPENDS ${tests}/e2e/test_*.sh)
  foreach(script ${e2e_tests})
    get_filename_component(name ${script} NAME_WLE)
    string(REGEX REPLACE "^test_" "e2e_" name ${name})
    add_checked_test(${name} sh ${script})
    set(labels e2e)
    if(name MATCHES "^e2e_slow_")
      list(APPEND labels slow)
    elseif(name MATCHES "_(bench|blocked_log|damaged_state|full_disk|growth|hostile|library|lives|race|s3|scrub|sync_watch_two_way)$")
      list(APPEND labels threads) # together they reach what threads share
    endif()
    set_tests_properties(${name} PROPERTIES LABELS "${labels}" TIMEOUT 900
                         ENVIRONMENT "SHOAL=$<TARGET_FILE:shoal>;SANITIZE=${SHOAL_SANITIZE};FORMS=${SHOAL_SYSTEM}")
    # ctest starts the tests with the highest cost first, so that no long test runs alone at the end.
    if(name MATCHES "^e2e_(slow_.*|addresses|captured_member|crowd|lives|membership|power_cuts|spaces|compat_.*|upgrade.*)$")
      set_tests_properties(${name} PROPERTIES COST 50)
    else()
      set_tests_properties(${name} PROPERTIES COST 10)
    endif()
    if(name MATCHES "_(matrix|soak|upgrade_stopped)$")
      set_tests_properties(${name} PROPERTIES TIMEOUT ${unsampled_timeout})
    elseif(SHOAL_SANITIZE OR name IN_LIST heavy_tests)
      set_tests_properties(${name} PROPERTIES TIMEOUT 1800)
    endif()
    if(name MATCHES "_(failover|quickstart)$")
      set_tests_properties(${name} PROPERTIES RUN_SERIAL ON)
    endif()
  endforeach()
endif()

# The previous release's tests of the commands, S3 and Python.
foreach(name agent backup coordination file_commands jobs keys leading_options objects python recipes remote_clients s3 slow_cli
        slow_python slow_s3 slow_submit tree_folders tree_safety trees txns versions)
  add_checked_test(previous_${name} sh ${tests}/compat/previous/run.sh ${name})
  set_tests_properties(previous_${name} PROPERTIES LABELS "previous;slow" TIMEOUT 1800 COST 50
                       ENVIRONMENT "SHOAL=$<TARGET_FILE:shoal>;SANITIZE=${SHOAL_SANITIZE}")
endforeach()

# Besides test_slow_*.sh, these tests are slow. Most take over 15 seconds.
set_property(TEST test_sim_lag test_sim_members test_sim_moves test_sim_quiesce test_sim_repair test_sim_swarm
             e2e_addresses e2e_backup_merge e2e_bench e2e_build e2e_captured_member e2e_compat_backup_kinds
             e2e_compat_data e2e_compat_layouts e2e_crowd e2e_damaged_stores e2e_founding e2e_full_disk e2e_hostile
             e2e_hosts e2e_large_file e2e_last_byte e2e_lives e2e_lone_node e2e_lost_chunks e2e_lost_disk e2e_manual e2e_membership
             e2e_memory_large e2e_planned_exits e2e_power_cuts e2e_recipes e2e_reference e2e_renumbering e2e_s3
             e2e_service_records e2e_services e2e_space e2e_spaces e2e_supervisor e2e_tree_folders e2e_web
             APPEND PROPERTY LABELS slow)
# These take minutes, so they start first.
set_tests_properties(test_sim_members test_sim_swarm e2e_manual e2e_s3 e2e_slow_mount e2e_slow_part_time e2e_slow_planned_stops
                     e2e_planned_exits e2e_slow_web_pages e2e_slow_web_pages_https e2e_slow_web_pages_nginx
                     previous_s3 PROPERTIES COST 200 TIMEOUT 1800)

# Without libFuzzer, a fuzzer is a test that replays its seed inputs, and so shows that it links.
if(SHOAL_FUZZ OR NOT SHOAL_SANITIZE)
  add_custom_target(fuzzers)
  add_library(replay_main OBJECT ${tests}/fuzz/replay.c)
  target_link_libraries(replay_main PRIVATE shoal_options)
  file(GLOB fuzzers CONFIGURE_DEPENDS ${tests}/fuzz/fuzz_*.c)
  foreach(source ${fuzzers})
    get_filename_component(name ${source} NAME_WE)
    add_executable(${name} ${source})
    add_dependencies(fuzzers ${name})
    if(name MATCHES "^fuzz_(s3|grpc|etcd|dns|sync)_")
      target_link_libraries(${name} PRIVATE shoal_cli shoal_options)
    else()
      target_link_libraries(${name} PRIVATE shoal_scenarios shoal_options)
    endif()
    if(SHOAL_FUZZ)
      target_link_options(${name} PRIVATE -fsanitize=fuzzer)
      add_test(NAME ${name} COMMAND sh ${tests}/fuzz/run.sh ${CMAKE_BINARY_DIR} ${name})
      set_tests_properties(${name} PROPERTIES LABELS fuzz TIMEOUT ${unsampled_timeout})
    else()
      target_link_libraries(${name} PRIVATE replay_main)
      string(REGEX REPLACE "^fuzz_" "" subject ${name})
      file(GLOB inputs CONFIGURE_DEPENDS ${tests}/fuzz/corpus/${subject}/*)
      add_test(NAME ${name} COMMAND ${name} ${inputs})
      set_tests_properties(${name} PROPERTIES LABELS unit TIMEOUT 600)
    endif()
  endforeach()
endif()

# Programs that measure, run by hand; a moment of each shows that they still can.
file(GLOB benches CONFIGURE_DEPENDS ${tests}/bench/bench_*.c)
foreach(source ${benches})
  get_filename_component(name ${source} NAME_WE)
  add_executable(${name} ${source})
  if(name STREQUAL "bench_trickle")
    target_link_libraries(${name} PRIVATE shoal_scenarios shoal_options)
  else()
    target_link_libraries(${name} PRIVATE shoal_uv shoal_options)
  endif()
endforeach()
target_link_libraries(bench_s3 PRIVATE shoal_cli gnutls)
target_link_libraries(bench_library PRIVATE shoal_cli)
target_include_directories(bench_hard_disk SYSTEM PRIVATE ${FUSE_INCLUDE_DIRS})
target_link_libraries(bench_hard_disk PRIVATE ${FUSE_LINK_LIBRARIES})
if(NOT SHOAL_SANITIZE AND NOT SHOAL_FUZZ)
  add_test(NAME bench_raft COMMAND bench_raft --seconds 0.01)
  add_test(NAME bench_session COMMAND bench_session --seconds 0.01)
  add_test(NAME bench_store COMMAND sh ${tests}/bench/in_scratch.sh $<TARGET_FILE:bench_store> --seconds 0.05)
  add_test(NAME bench_ageing COMMAND sh ${tests}/bench/in_scratch.sh $<TARGET_FILE:bench_ageing> --mib 12 --file-kib 4096)
  set_tests_properties(bench_ageing bench_raft bench_session bench_store PROPERTIES LABELS unit TIMEOUT 120)
endif()

if(NOT SHOAL_SANITIZE AND NOT SHOAL_FUZZ)
  foreach(model incarnations references witness coding coding_absence read_leases kernel_names held_responses rescue_quorum rescue_roll_call rescue_references rivals histories)
    add_test(NAME model_${model} COMMAND sh ${tests}/models/check.sh ${model})
    set_tests_properties(model_${model} PROPERTIES LABELS slow TIMEOUT 600)
  endforeach()
endif()

# Once is enough, and sanitizers add symbols of their own.
if(NOT SHOAL_SANITIZE AND NOT SHOAL_FUZZ)
  foreach(rule format sizes banned includes dialect limits pointers shell)
    add_test(NAME lint_${rule} COMMAND sh ${tests}/lint/${rule}.sh ${CMAKE_CURRENT_SOURCE_DIR})
  endforeach()
  add_test(NAME lint_globals COMMAND sh ${tests}/lint/globals.sh ${CMAKE_BINARY_DIR})
  add_test(NAME lint_hardening COMMAND sh ${tests}/lint/hardening.sh $<TARGET_FILE:shoal>
           ${CMAKE_BINARY_DIR}/compile_commands.json)
  add_test(NAME lint_subjects COMMAND sh ${tests}/lint/subjects.sh ${CMAKE_CURRENT_SOURCE_DIR} ${CMAKE_BINARY_DIR})
  add_test(NAME lint_selftest COMMAND sh ${tests}/lint/selftest.sh)
  set_tests_properties(lint_format lint_sizes lint_banned lint_includes lint_dialect lint_globals lint_subjects
                       lint_limits lint_pointers lint_hardening lint_selftest
                       PROPERTIES LABELS lint TIMEOUT 600)
  set_tests_properties(lint_format PROPERTIES COST 200)
  # shellcheck analyses lib.sh again for each script that sources it.
  add_test(NAME lint_shell_changed COMMAND sh ${tests}/lint/shell.sh ${CMAKE_CURRENT_SOURCE_DIR} changed)
  set_tests_properties(lint_shell lint_shell_changed PROPERTIES LABELS "lint;slow" TIMEOUT 1800 COST 200)
  add_test(NAME lint_musl COMMAND sh ${tests}/lint/musl.sh ${CMAKE_CURRENT_SOURCE_DIR} ${CMAKE_BINARY_DIR})
  set_tests_properties(lint_musl PROPERTIES LABELS "lint;slow" TIMEOUT 600 SKIP_RETURN_CODE 77)
  add_test(NAME lint_go COMMAND sh ${tests}/lint/go.sh ${CMAKE_CURRENT_SOURCE_DIR} ${CMAKE_BINARY_DIR})
  add_test(NAME lint_go_changed COMMAND sh ${tests}/lint/go.sh ${CMAKE_CURRENT_SOURCE_DIR} ${CMAKE_BINARY_DIR} changed)
  set_tests_properties(lint_go lint_go_changed PROPERTIES LABELS "lint;slow" TIMEOUT 600 SKIP_RETURN_CODE 77)
  # It installs ruff and mypy from PyPI.
  add_test(NAME lint_python COMMAND sh ${tests}/lint/python.sh ${CMAKE_CURRENT_SOURCE_DIR} ${CMAKE_BINARY_DIR}/venv)
  set_tests_properties(lint_python PROPERTIES LABELS "lint;slow" TIMEOUT 600 SKIP_RETURN_CODE 77)
  # It installs ESLint and TypeScript from npm.
  add_test(NAME lint_javascript COMMAND sh ${tests}/lint/javascript.sh ${CMAKE_CURRENT_SOURCE_DIR} ${CMAKE_BINARY_DIR})
  set_tests_properties(lint_javascript PROPERTIES LABELS "lint;slow" TIMEOUT 600)
  set_tests_properties(lint_musl lint_go lint_go_changed lint_python lint_javascript PROPERTIES COST 50)
  add_test(NAME lint_tidy COMMAND sh ${tests}/lint/tidy.sh ${CMAKE_CURRENT_SOURCE_DIR} ${CMAKE_BINARY_DIR})
  add_test(NAME lint_tidy_changed COMMAND sh ${tests}/lint/tidy.sh ${CMAKE_CURRENT_SOURCE_DIR} ${CMAKE_BINARY_DIR} changed)
  set_tests_properties(lint_tidy lint_tidy_changed PROPERTIES LABELS lint TIMEOUT 7200 PROCESSORS 2 COST 300)

  foreach(run bookworm:root trixie:tester unstable:root)
    string(REPLACE : ";" run ${run})
    list(GET run 0 suite)
    add_test(NAME distribution_${suite} COMMAND sh ${tests}/distribution.sh ${run})
    set_tests_properties(distribution_${suite} PROPERTIES LABELS distributions TIMEOUT 7200)
  endforeach()
endif()

# The default run is a user's check of the program on a new system. With its build, it may take twice the CPU time of the
# quick start. It has the test programs that are not slow, a seed, and scripts that need only the packages in run.sh's
# check_packages. The stage "dev" runs the other tests that are not slow.
set(checks ${core_scripts} backup compat_restore damaged_state dns_gateway etcd jobs keys python remote_clients tickets
    tree_safety)
list(TRANSFORM checks PREPEND e2e_)
add_dependencies(checked shoal-simnet forge_ticket remembers_ticket restricted_system stop_send)
get_property(all_tests DIRECTORY PROPERTY TESTS)
foreach(name ${all_tests})
  get_property(labels TEST ${name} PROPERTY LABELS)
  if(name MATCHES "^(test|port)_" AND TARGET ${name} AND NOT "slow" IN_LIST labels)
    list(APPEND checks ${name})
    add_dependencies(checked ${name})
  endif()
endforeach()
if(TEST sim_short_seed)
  list(APPEND checks sim_short_seed)
endif()
set_property(TEST ${checks} APPEND PROPERTY LABELS check)
set_property(TEST e2e_etcd e2e_s3 e2e_web APPEND PROPERTY LABELS http)
foreach(name ${heavy_tests})
  if(TEST ${name} OR NOT SHOAL_SANITIZE) # A name without a test is an error, but sanitizer builds have fewer tests.
    set_property(TEST ${name} APPEND PROPERTY LABELS heavy)
  endif()
endforeach()
