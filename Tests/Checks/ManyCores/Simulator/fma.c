// Replaces Valgrind's emulation of the fused multiply-add by the processor's instruction, which rounds the same way.
// The emulation can take 40 percent of a simulation's real time. The linker prefers these functions to the library's.

__attribute__((target("fma"))) void h_generic_calc_MAddF32(float *result, float *x, float *y, float *z) {
    *result = __builtin_fmaf(*x, *y, *z);
}

__attribute__((target("fma"))) void h_generic_calc_MAddF64(double *result, double *x, double *y, double *z) {
    *result = __builtin_fma(*x, *y, *z);
}
