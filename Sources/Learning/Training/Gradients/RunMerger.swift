// Finds the distinct parameters of a minibatch. The worker's thread uses this code.

internal import Kernels
internal import Platform

/// Removes duplicates from a list of runs, which are ranges of adjacent parameters. It uses a small hash table, because
/// a vector with a mark for each parameter would miss the cache.
@safe final class RunMerger {
    /// For each hash, the index in the list at which a run first occurred; `UInt32.max` if the cell is empty.
    private let table: PageBuffer<UInt32>
    private let width: Int

    /// The length of every run must be a multiple of `width`.
    init(mostRuns: Int, width: Int) throws(InputError) {
        table = try PageBuffer(count: 1 << Self.hashBits(runs: mostRuns))
        self.width = width
    }

    /// The table stays at most a quarter full, so that the branch on a collision is predictable.
    private static func hashBits(runs: Int) -> Int { Int.bitWidth - runs.leadingZeroBitCount + 2 }

    /// Writes each run once to `distinct`, in the order of first occurrence. Meanwhile it prefetches them in `model`.
    ///
    /// `places[i]` says where the parameters of `runs[i]` begin among those of `distinct`, in units of the width.
    /// `distinct` needs room for one run more than it gets.
    func merge(
        _ runs: UnsafeBufferPointer<ParameterRun>, into distinct: UnsafeMutablePointer<ParameterRun>,
        places: UnsafeMutablePointer<UInt32>, prefetching model: UnsafeRawPointer?
    ) -> (runs: Int, parameters: Int) {
        let bits = Self.hashBits(runs: runs.count)
        let mask = (1 << bits) - 1
        let table = unsafe table.pointer
        let width = width
        unsafe table.update(repeating: .max, count: mask + 1)
        var distinctCount = 0
        var nextPlace = 0
        for i in 0..<runs.count {
            let run = unsafe runs[i]
            if let model = unsafe model { unsafe run.prefetch(in: model) }
            // Fibonacci hashing: the factor is 2^64 divided by the golden ratio.
            var hash = Int(bitPattern: (UInt(bitPattern: run.first) &* 0x9E37_79B9_7F4A_7C15) &>> (64 &- bits))
            // An empty cell gives i itself. So no branch depends on whether the run is new, which nothing can predict.
            var earliest = unsafe min(Int(table[hash]), i)
            while unsafe runs[earliest].first != run.first {
                hash = (hash &+ 1) & mask
                earliest = unsafe min(Int(table[hash]), i)
            }
            unsafe table[hash] = UInt32(truncatingIfNeeded: earliest)
            // Write as if the run were new. A duplicate then takes its earlier place, and the counts do not advance.
            unsafe places[i] = UInt32(truncatingIfNeeded: nextPlace)
            unsafe places[i] = places[earliest]
            unsafe distinct[distinctCount] = run
            let added = earliest == i ? 1 : 0
            distinctCount &+= added
            nextPlace &+= added
            // A run that is longer than the width takes further places.
            if run.count != width && earliest == i { nextPlace &+= run.count / width &- 1 }
        }
        return (distinctCount, nextPlace &* width)
    }
}
