// Tells how far apart the workers of a placement are.

internal import Platform

/// The last-level caches, memory nodes and sockets that the first N workers of a placement use.
struct CoreDistances {
    /// The seconds to transfer a cache line to another core: within a last-level cache, within a socket, and between
    /// sockets. The values approximate published measurements of two EPYC servers.
    private static let cacheSeconds = 25e-9
    private static let socketSeconds = 125e-9
    private static let remoteSeconds = 225e-9

    /// The number of workers, counted from rank 0, that share one last-level cache. The next two properties count the
    /// same for a memory node and a socket.
    let perCache: Int
    let perNode: Int
    let perSocket: Int
    /// The size of a last-level cache; nil if it is unknown.
    let cacheBytes: Int?

    init(_ placement: Placement) {
        let workers = placement.workers
        let cacheSizes = placement.lastCacheBytes
        func countSharingWithFirst(_ domain: (Placement.Worker) -> Int?) -> Int {
            workers.prefix { domain($0) == domain(workers[0]) }.count
        }
        perNode = countSharingWithFirst { $0.node }
        perSocket = countSharingWithFirst { $0.package }
        // The kernel spreads threads that are not pinned over all caches.
        let isSpreadOverCaches = workers[0].cpu == nil && cacheSizes.count > 1
        perCache = isSpreadOverCaches ? 1 : min(perSocket, countSharingWithFirst { $0.cache })
        cacheBytes = cacheSizes.filter { $0 > 0 }.min()
    }

    /// The worker counts that exactly fill a cache, a node or a socket, in ascending order. One more worker would cross
    /// that boundary.
    var boundaryCounts: [Int] { Set([perCache, perNode, perSocket]).sorted() }

    /// The seconds to modify a cache line that the most distant of N `workers` holds. The line is first read and then
    /// written, which takes two transfers.
    func lineTransferSeconds(workers: Int) -> Double {
        if workers <= perCache { return 2 * Self.cacheSeconds }
        return 2 * (workers <= perSocket ? Self.socketSeconds : Self.remoteSeconds)
    }
}
