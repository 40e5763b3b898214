internal import Histogram
internal import Platform

/// A histogram of the staleness tau of one worker's updates: the number of other updates between a read and its write.
///
/// One worker thread writes during a run, and the coordinator reads between runs. Values below 2,048 are counted
/// exactly, larger ones to 0.1 percent. Count, sum and maximum are always exact.
///
/// `asgd` records every update, so `record` must be fast: for a value below 2,048 it is one addition, in memory that
/// only this recorder uses. All other figures are computed on request.
@usableFromInline @safe package final class StalenessRecorder: @unchecked Sendable {
    // Sendable: one worker writes during a run, and the coordinator reads between runs. Starting and ending the team of
    // threads separates these accesses.

    /// Each value below this has its own counter.
    @usableFromInline static let exactValues: UInt64 = 2_048
    /// The largest value in a histogram. Still larger values are counted as this one.
    static let largestTrackable: UInt64 = 1 << 40

    /// The number of updates for each value below `exactValues`.
    @usableFromInline let cells: UnsafeMutablePointer<UInt64>
    /// The counts of larger values. Each key is the upper edge of a histogram bucket. A dictionary is used because such
    /// values are rare, and a full histogram would take a quarter of a megabyte for each worker.
    private var large: [UInt64: UInt64] = [:]
    /// The sum and the maximum of the larger values; 0 if there are none.
    private var largeSum: UInt64 = 0
    private var largest: UInt64 = 0

    private static func emptyHistogram() -> Histogram<UInt64> {
        Histogram(highestTrackableValue: largestTrackable, numberOfSignificantValueDigits: .three)
    }

    /// The memory that a recorder takes, in bytes, without `large`.
    package static let memoryBytes = 8 * Int(exactValues)

    package init() {
        let count = Int(Self.exactValues)
        unsafe cells = UnsafeMutableRawPointer.allocate(byteCount: 8 * count, alignment: 128)
            .bindMemory(to: UInt64.self, capacity: count)
        unsafe cells.initialize(repeating: 0, count: count)
        MemoryCount.note(Self.memoryBytes)
    }

    /// The contents of several recorders together.
    package convenience init(all recorders: [StalenessRecorder]) {
        self.init()
        for recorder in recorders { merge(recorder) }
    }

    deinit {
        unsafe UnsafeMutableRawPointer(cells).deallocate()
        MemoryCount.note(-Self.memoryBytes)
    }

    /// The number of recorded updates, and the sum of their staleness.
    package var total: (count: UInt64, sum: UInt64) {
        var count = large.values.reduce(0, &+)
        var sum = largeSum
        for tau in 0..<Int(Self.exactValues) {
            let times = unsafe cells[tau]
            count &+= times
            sum &+= times &* UInt64(tau)
        }
        return (count, sum)
    }

    /// The number of recorded updates.
    package var count: UInt64 { total.count }
    /// The sum of their staleness.
    package var sum: UInt64 { total.sum }
    /// The largest recorded staleness; 0 if there is none.
    package var maximum: UInt64 {
        if largest > 0 { return largest }
        return (0..<Self.exactValues).last { unsafe cells[Int($0)] > 0 } ?? 0
    }

    /// The number of updates with staleness `tau`, which must be below 2,048.
    package func count(of tau: UInt64) -> UInt64 {
        precondition(tau < Self.exactValues, "staleness \(tau)")
        return unsafe cells[Int(tau)]
    }

    /// Records `times` updates with staleness `tau`.
    @inlinable package func record(_ tau: UInt64, count times: UInt64 = 1) {
        if _fastPath(tau < Self.exactValues) { unsafe cells[Int(tau)] &+= times } else { recordLarge(tau, times) }
    }

    /// Removes `times` updates with staleness 0.
    package func forget(_ times: UInt64) {
        precondition(times <= count(of: 0), "\(times) of \(count(of: 0)) updates")
        unsafe cells[0] -= times
    }

    @usableFromInline func recordLarge(_ tau: UInt64, _ times: UInt64) {
        guard times > 0 else { return }
        large[Self.bucketEnd(tau), default: 0] &+= times
        largeSum &+= tau &* times
        largest = max(largest, tau)
    }

    /// The upper edge of the histogram bucket that contains `tau`. A bucket's values share their 11 leading bits, which
    /// is three decimal digits.
    static func bucketEnd(_ tau: UInt64) -> UInt64 { tau | (bucketWidth(tau) - 1) }

    /// The width of the histogram bucket that contains `tau`.
    static func bucketWidth(_ tau: UInt64) -> UInt64 {
        1 << UInt64(max(0, UInt64.bitWidth - tau.leadingZeroBitCount - 11))
    }

    /// Adds the contents of another recorder.
    package func merge(_ other: StalenessRecorder) {
        for tau in 0..<Int(Self.exactValues) { unsafe cells[tau] &+= other.cells[tau] }
        large.merge(other.large) { $0 &+ $1 }
        largeSum &+= other.largeSum
        largest = max(largest, other.largest)
    }

    /// Adds `count` updates that follow the distribution in `other`. Does nothing if `other` is empty.
    func merge(_ other: StalenessRecorder, as count: UInt64) {
        let scale = Double(count) / Double(max(1, other.count))
        // Rounding cumulative counts makes the added updates sum up to `count`.
        var seen = UInt64(0)
        var added = UInt64(0)
        func add(_ tau: UInt64, _ times: UInt64) {
            seen += times
            let scaledSeen = seen == other.count ? count : UInt64((Double(seen) * scale).rounded())
            record(tau, count: scaledSeen - added)
            added = scaledSeen
        }
        for tau in 0..<Self.exactValues where other.count(of: tau) > 0 { add(tau, other.count(of: tau)) }
        for (tau, times) in other.large.sorted(by: { $0.key < $1.key }) { add(min(tau, other.largest), times) }
    }

    /// Everything recorded, for a recorder in another process: `largeSum`, `largest`, then pairs of a value and its
    /// count.
    package var contents: [UInt64] {
        get {
            let exact = (0..<Self.exactValues).filter { count(of: $0) > 0 }.flatMap { [$0, count(of: $0)] }
            return [largeSum, largest] + exact + large.flatMap { [$0.key, $0.value] }
        }
        set {
            unsafe cells.update(repeating: 0, count: Int(Self.exactValues))
            large = [:]
            for index in stride(from: 2, to: newValue.count, by: 2) {
                record(newValue[index], count: newValue[index + 1])
            }
            largeSum = newValue[0]
            largest = newValue[1]
        }
    }

    /// All recorded values in one histogram.
    var histogram: Histogram<UInt64> {
        var all = Self.emptyHistogram()
        let most = min(maximum, Self.largestTrackable)
        for (tau, times) in large { _ = all.record(min(tau, most), count: times) }
        for tau in 0..<Self.exactValues {
            let times = unsafe cells[Int(tau)]
            if times > 0 { _ = all.record(tau, count: times) }
        }
        return all
    }
}
