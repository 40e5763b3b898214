#include <cblas.h>

#include <stddef.h>

// OpenBLAS contains LAPACK, but Debian's package has no header for it. Matrices are stored column by column, and all arguments are passed by
// reference. Fortran compilers append the length of each character argument, by value.
void dsyev_(const char *jobz, const char *uplo, const int *n, double *a, const int *lda, double *w, double *work,
            const int *lwork, int *info, size_t jobz_length, size_t uplo_length);
void dgeev_(const char *jobvl, const char *jobvr, const int *n, double *a, const int *lda, double *wr, double *wi, double *vl,
            const int *ldvl, double *vr, const int *ldvr, double *work, const int *lwork, int *info, size_t jobvl_length,
            size_t jobvr_length);

// OpenBLAS exports this function, but its header omits it. The reference is weak, because some builds lack it. We avoid
// dlsym, because inside a host program it would find the host's OpenBLAS.
int blas_thread_shutdown_(void) __attribute__((weak));

// Ends the idle threads of OpenBLAS, which spin for 80 ms before they sleep. OpenBLAS does the same before a fork, and
// starts threads again only for a call that uses several.
static inline void relaxed_end_blas_threads(void) {
    if (blas_thread_shutdown_) blas_thread_shutdown_();
}
