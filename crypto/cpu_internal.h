/*
 * Tests whether the x86-64 processor and the kernel support an instruction set. It uses glibc where possible, so that
 * GLIBC_TUNABLES=glibc.cpu.hwcaps=-AVX512F,-AVX2 switches the vector code off for a process.
 */
#ifndef SHOAL_CPU_H
#define SHOAL_CPU_H

#if __has_include(<sys/platform/x86.h>)
#include <sys/platform/x86.h>
#define CPU_HAS(glibc_name, compiler_name) CPU_FEATURE_ACTIVE(glibc_name)
#else
#define CPU_HAS(glibc_name, compiler_name) (__builtin_cpu_supports(compiler_name) != 0)
#endif

#endif
