// Runs the rounds of every benchmark, and watches the machine meanwhile. The main thread uses this code.

import Measurement
package import Messaging
package import Platform
import Reporting
package import Training

/// Measures all cases of a benchmark once in each round. A case is thus timed at several moments, with different
/// threads and memory, and next to its competitors. The spread of its rounds says how much it varies by chance.
package struct BenchHarness {
    /// The number of rounds if the user asks for no other.
    package static let usualRounds = 5
    /// The version of the timed loops; records without one have version 1. Raise it whenever a change to these loops
    /// changes what the same code measures, so that `bench compare` can say so.
    package static let timingMethod = 2
    /// Contestants whose ranking is still within the noise get up to this many rounds in all.
    private static let mostRounds = 20
    /// Further rounds take at most this share of the time of the planned ones, or a second if that is longer.
    private static let shareOfFurtherRounds = 0.3
    private static let nanosecondsPerSecond = 1e9
    /// The least time between two probes of the load.
    private static let nanosecondsBetweenProbes: UInt64 = 100_000_000

    /// The number of rounds that are planned.
    package let rounds: Int
    /// After this request, the benchmark ends with what it has measured.
    package let stop: StopRequest
    package let machine: BenchMachine
    let clock: LimitClock
    /// Whether `measureFurther` may add rounds.
    package var addsRounds = false
    /// Whether a case that runs out of memory is left out, instead of ending the benchmark.
    package var skipsCasesOutOfMemory = false
    /// Whether no case is missing.
    package var isComplete: Bool { !stop.isRequested && outOfMemory.isEmpty }
    /// A log for each pair of CPUs whose distance is watched.
    package private(set) var distanceLogs: [DistanceLog] = []
    /// Called before each case, with its name and the share of the work that is done.
    package var progress: (_ label: String, _ fraction: Double) -> Void = { _, _ in }
    /// Whether the time limit has passed.
    package var isOverdue: Bool { clock.now >= deadline }

    private let start: UInt64
    /// No round begins that would probably end after this time.
    private let deadline: UInt64
    /// The fewest rounds that any case has had before the deadline.
    private var fewestRounds: Int
    /// For each probe of the load, the share of each worker's core that other programs took.
    private var probes: [[Double]] = []
    private var nextProbe: UInt64 = 0
    private var readsRealClock = false
    /// The labels of the cases that ran out of memory.
    private var outOfMemory: [String] = []
    /// What other programs did to the first process of MPI that noticed them.
    private var loadOfProcesses: String?

    /// `countsErrors` says whether measuring the codecs' errors counts towards `mostSeconds`. It does only if the user
    /// has set that limit. A default limit is for the timed rounds alone, so that a large gradient costs no rounds.
    package init(
        rounds: Int, mostSeconds: Double = .infinity, countsErrors: Bool = true, stop: StopRequest,
        on machine: BenchMachine
    ) {
        self.rounds = rounds
        self.stop = stop
        self.machine = machine
        clock = LimitClock(on: machine, countsErrors: countsErrors)
        start = clock.now
        let secondsWithoutOverflow = min(mostSeconds, 1e9)
        deadline = start + UInt64(Self.nanosecondsPerSecond * secondsWithoutOverflow)
        fewestRounds = rounds
    }

    /// The log of the time that a cache line takes from the first to the last worker; nil if they have no fixed
    /// distance.
    package mutating func distanceLog(of placement: Placement) throws -> DistanceLog? {
        guard let watch = try machine.lineWatch(placement) else { return nil }
        if !distanceLogs.contains(where: { $0.cpus == watch.cpus }) { distanceLogs.append(DistanceLog(watch)) }
        return distanceLogs.first { $0.cpus == watch.cpus }
    }

    /// Returns the results of `body` for each case, one for each round. After a stop request, cases may have fewer, or
    /// none. `body` may throw `CancellationError` to drop its result.
    ///
    /// `placement` has the cores whose real time is measured; nil if there are none.
    package mutating func measure<Case, Result>(
        _ cases: [Case], on placement: Placement?, label: (Case) -> String,
        _ body: (Case, _ round: Int) throws -> Result
    ) throws -> [[Result]] {
        var results = cases.map { _ in [Result]() }
        readsRealClock = readsRealClock || placement != nil
        try probe(placement)
        var expectedNanoseconds: UInt64 = 0
        var dropped: Set<Int> = []
        for round in 0..<rounds where !stop.isRequested {
            let begin = clock.now
            if round > 0 && begin + expectedNanoseconds > deadline {
                fewestRounds = min(fewestRounds, round)
                break
            }
            for (index, benchCase) in cases.enumerated() where !stop.isRequested && !dropped.contains(index) {
                progress(label(benchCase), Double(round * cases.count + index) / Double(rounds * cases.count))
                do {
                    results[index].append(try body(benchCase, round))
                } catch is CancellationError {
                    continue
                } catch let error as InputError where isTolerated(error) {
                    dropped.insert(index)
                    outOfMemory.append(label(benchCase))
                    if dropped.count == cases.count && results.allSatisfy(\.isEmpty) { throw error }
                }
            }
            // Even a short benchmark gets one probe before its rounds and one after them.
            try probe(placement, isForced: probes.count < 2 && round == rounds - 1)
            // The first round also checks the results and estimates errors, so the next should take half as long.
            expectedNanoseconds = (clock.now - begin) / (round == 0 ? 2 : 1)
        }
        return results
    }

    /// Spends further rounds on the cases that `undecided` returns, until there are none or the time is up.
    package func measureFurther<Case>(
        _ undecided: () -> [Case], _ body: (_ cases: [Case], _ round: Int) throws -> Void
    ) throws {
        let spent = clock.now - start
        // A further round may take as long as a planned one.
        guard addsRounds, isComplete, clock.now + spent / UInt64(fewestRounds) < deadline else { return }
        let allowedNanoseconds = max(Self.nanosecondsPerSecond, Self.shareOfFurtherRounds * Double(spent))
        let end = min(deadline, clock.now + UInt64(allowedNanoseconds))
        var expectedNanoseconds: UInt64 = 0
        for round in rounds..<max(rounds, Self.mostRounds) {
            let begin = clock.now
            guard !stop.isRequested, begin + expectedNanoseconds < end else { return }
            let cases = undecided()
            if cases.isEmpty { return }
            progress("further rounds for undecided leaders", 1)
            do { try body(cases, round) } catch is CancellationError {
                return
            } catch let error as InputError where isTolerated(error) {
                return
            }
            expectedNanoseconds = clock.now - begin
        }
    }

    private func isTolerated(_ error: InputError) -> Bool { skipsCasesOutOfMemory && error.place == "memory" }

    /// Tells process 0 what the probes of all processes have found. All processes must call this.
    package mutating func gatherLoad(from group: ProcessGroup) throws(InputError) {
        var message = ControlMessage()
        message.add(text: MachineLoad(probes: probes).finding ?? "")
        var all = try group.gather(message)
        loadOfProcesses = all.indices.map { all[$0].takeText() }.first { !$0.isEmpty }
    }

    /// Probes the load, unless that was done just now. A file of many small tensors would otherwise mostly wait for
    /// this.
    private mutating func probe(_ placement: Placement?, isForced: Bool = false) throws {
        guard let placement, isForced || clock.now >= nextProbe, let shares = try machine.lostShares(placement)
        else {
            return
        }
        probes.append(shares)
        nextProbe = clock.now + Self.nanosecondsBetweenProbes
    }

    /// Why the times may be wrong or incomplete; empty if there is no reason to think so.
    package var warnings: [String] {
        let load = loadOfProcesses ?? MachineLoad(probes: probes).finding
        return [
            load.map { "the machine is busy: \($0). Repeat the measurement when it is idle" },
            readsRealClock ? machine.clockWarning : nil,
            fewestRounds < rounds
                ? "the time limit ended the benchmark after \(fewestRounds) of \(rounds) rounds" : nil,
            stop.isRequested ? "the benchmark was interrupted, so rows or rounds are missing" : nil,
            outOfMemory.isEmpty
                ? nil : "memory ran out, so rows or rounds are missing for \(outOfMemory.distinct.abridged)",
        ].compactMap(\.self)
    }
}
