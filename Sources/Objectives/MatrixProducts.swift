internal import COpenBLAS
internal import Glibc
public import Platform

/// OpenBLAS, restricted to the calling thread.
@_documentation(visibility: internal)
public enum MatrixProducts {
    /// The largest width, height or stride, because OpenBLAS counts in 32 bits.
    static let maximumExtent = Int(Int32.max)

    /// Makes OpenBLAS use one thread per call, and ends the threads that it started when it was loaded.
    ///
    /// Call this before the first product, and as early as possible, because the threads that it ends are spinning.
    /// Only the first call has an effect. Throws if the library is not its pthread build, because concurrent calls
    /// crash the serial build, which has no locks.
    public static func prepare() throws(InputError) {
        if let refusal { throw refusal }
    }

    /// The largest number of concurrent products. OpenBLAS has buffers for a fixed number of threads (64 in Debian's build), and crashes far beyond
    /// it.
    static let mostAtOnce: Int = {
        let configuration = unsafe String(cString: openblas_get_config())
        let words = configuration.split(separator: " ").map { $0.split(separator: "=") }
        return words.first { $0.first == "MAX_THREADS" }.flatMap { $0.last }.flatMap { Int($0) }.map { max(1, $0) } ?? 1
    }()

    /// A semaphore with the number of products that may still begin. Never freed.
    private nonisolated(unsafe) static let places: UnsafeMutablePointer<sem_t> = {
        let places = UnsafeMutablePointer<sem_t>.allocate(capacity: 1)
        unsafe sem_init(places, 0, UInt32(mostAtOnce))
        return unsafe places
    }()

    /// Runs one product when fewer than `mostAtOnce` others are running.
    @inline(__always) static func run(_ product: () -> Void) {
        let places = unsafe places
        while unsafe sem_wait(places) != 0 {}  // a signal may interrupt it
        product()
        unsafe sem_post(places)
    }

    private static let refusal: InputError? = {
        let kind = openblas_get_parallel()
        guard kind == OPENBLAS_THREAD else {
            return InputError(
                at: "OpenBLAS", found: "the \(kind == OPENBLAS_OPENMP ? "OpenMP" : "serial") build",
                expected: "the pthread build (Debian: libopenblas0-pthread, chosen by update-alternatives)")
        }
        openblas_set_num_threads(1)
        relaxed_end_blas_threads()
        return nil
    }()

    /// C (m x n) = A (m x k) B^T + beta C, with B (n x k).
    @inline(__always) static func timesTransposed(
        _ a: UnsafePointer<Float>, _ aStride: Int, _ b: UnsafePointer<Float>, into c: UnsafeMutablePointer<Float>,
        m: Int, n: Int, k: Int, beta: Float
    ) {
        run {
            unsafe cblas_sgemm(
                CblasRowMajor, CblasNoTrans, CblasTrans, blasint(m), blasint(n), blasint(k), 1, a, blasint(aStride), b,
                blasint(k), beta, c, blasint(n))
        }
    }

    /// C (m x n) = A^T B + beta C, with A (k x m), B (k x n).
    @inline(__always) static func transposedTimes(
        _ a: UnsafePointer<Float>, _ b: UnsafePointer<Float>, _ bStride: Int, into c: UnsafeMutablePointer<Float>,
        m: Int, n: Int, k: Int, beta: Float
    ) {
        run {
            unsafe cblas_sgemm(
                CblasRowMajor, CblasTrans, CblasNoTrans, blasint(m), blasint(n), blasint(k), 1, a, blasint(m), b,
                blasint(bStride), beta, c, blasint(n))
        }
    }

    /// C (m x n) = A (m x k) B, with B (k x n).
    @inline(__always) static func times(
        _ a: UnsafePointer<Float>, _ b: UnsafePointer<Float>, into c: UnsafeMutablePointer<Float>, m: Int, n: Int,
        k: Int
    ) {
        run {
            unsafe cblas_sgemm(
                CblasRowMajor, CblasNoTrans, CblasNoTrans, blasint(m), blasint(n), blasint(k), 1, a, blasint(k), b,
                blasint(n), 0, c, blasint(n))
        }
    }
}
