// Checks the settings that all benchmarks share, and places their workers.

import Benchmarks
import MPILink
import Messaging
import Platform
import Reporting

extension BenchmarkRequest {
    var subject: Subject {
        if let givenSubject { return givenSubject }
        if !mailboxes.isEmpty { return .mailboxes }
        return collectives.isEmpty && ownCollectives.isEmpty ? .codecs : .collectives
    }

    func rounds(usual: Int) -> Int { givenRounds ?? (iterations == nil ? usual : 1) }

    /// Throws for a value out of range, and for a setting that the subject or the clock would ignore.
    func check() throws(InputError) {
        let hasNoContestant = givenSubject == nil && subject == .codecs && codecs.isEmpty
        try refuse(if: hasNoContestant, "codecs", "needs a codec, unless there is a collective")
        try checkValues()
        try checkCombinations()
    }

    private func refuse(if condition: Bool, _ place: String, _ problem: String) throws(InputError) {
        if condition { throw InputError(at: place, problem) }
    }

    private func checkValues() throws(InputError) {
        let hasValidSizes = !sizes.isEmpty && sizes.allSatisfy { $0 > 0 && $0 < 1 << 34 && $0.isMultiple(of: 4) }
        try refuse(if: !hasValidSizes, "sizes", "needs positive multiples of 4, below 16 GiB")
        if let input { try refuse(if: input.isEmpty || !input.allSatisfy(\.isFinite), "input", "needs finite numbers") }
        try refuse(if: input != nil && !inputNames.isEmpty, "input", "cannot be combined with inputNames")
        try refuse(if: givenSizes != nil && hasSizeRange, "sizes", "cannot be combined with a range of sizes")
        let counts: [(place: String, value: Int?, range: ClosedRange<Int>)] =
            [
                ("--rounds", givenRounds, 1...1_000), ("-n", iterations, 1...1_000_000), ("-w", warmUps, 0...1_000_000),
                ("--draws", draws, 2...100_000),
                ("-b", smallestBytes, 0...1 << 40), ("-e", largestBytes, 0...1 << 40),
                ("--ranks-per-process", ranksPerProcess, 1...65_536), ("timelineEvents", timelineEvents, 0...1 << 30),
            ] + workerCounts.map { ("--workers", $0, 1...65_536) }
        for case (let place, let value?, let range) in counts where !range.contains(value) {
            throw InputError(at: place, found: "\(value)", expected: "\(range.lowerBound) to \(range.upperBound)")
        }
        // The negated comparisons also refuse NaN.
        if let maxError { try refuse(if: !(maxError >= 0), "--max-error", "needs a number of at least 0") }
        if let maxSeconds { try refuse(if: !(maxSeconds > 0), "--max-seconds", "needs a positive time") }
        try refuse(if: !(0..<Double.infinity).contains(computeSeconds ?? 0), "--compute", "needs a time of at least 0")
    }

    private func checkCombinations() throws(InputError) {
        let hasInputSettings = input != nil || !inputNames.isEmpty || tensors != nil
        let hasNetworkSettings = !networks.isEmpty || computeSeconds != nil || straggler != nil || codecTime != nil
        let hasCollectiveSettings =
            !collectives.isEmpty || !ownCollectives.isEmpty || clock != .native || fitsNetwork || workerCounts.count > 1
        let hasCodecSettings = !codecs.isEmpty || hasInputSettings || maxError != nil
        try refuse(
            if: hasCollectiveSettings && subject != .collectives, "collectives, clocks and several worker counts",
            "need the subject collectives")
        try refuse(if: !mailboxes.isEmpty && subject != .mailboxes, "--mailbox", "needs the subject mailboxes")
        let suitsMailboxes = !hasCodecSettings && (workers ?? 2) == 2
        try refuse(
            if: subject == .mailboxes && !suitsMailboxes, "mailboxes", "have two workers, and take no codec or input")
        try refuse(if: draws != nil && subject != .codecs, "--draws", "needs the subject codecs")
        try refuse(if: placements.count > 1 && subject == .codecs, "--placement", "needs one value for codecs")
        try refuse(if: inputNames.count > 1 && subject != .collectives, "--input", "needs one file for bench codecs")
        try refuse(
            if: hasNetworkSettings && !clock.isModel, "a modelled network or time", "needs --clock virtual or wall")
        try refuse(if: ranksPerProcess != 1 && clock != .mpi, "--ranks-per-process", "needs --clock mpi")
        try refuse(if: timelineEvents != 0 && clock != .virtual, "a timeline", "needs --clock virtual")
        try refuse(
            if: maxSeconds != nil && (clock != .native || iterations != nil), "--max-seconds",
            "needs --clock native, and cannot be combined with -n")
        try refuse(
            if: fitsNetwork && (hasCodecSettings || computeSeconds != nil), "--fit",
            "cannot be combined with a codec, an input or --compute")
        try refuse(if: placements.count > 1 && clock != .native && clock != .wall, "--placement", "needs one value")
    }

    // MARK: Memory

    /// The memory that the benchmark may take; nil if it is unknown.
    var freeBytes: Int? { [availableMemoryBytes(), memoryLimitBytes].compactMap(\.self).min() }

    /// Throws if `memory`, the bytes that vectors of the size `largest` need, is more than is free. `known` is an
    /// earlier value of `freeBytes`, and `place` is the option or file that the error names.
    func requireMemory(_ memory: Int, within known: Int? = nil, at largest: Int, for place: String = "-e")
        throws(InputError)
    {
        guard let freeBytes = known ?? freeBytes, memory > freeBytes else { return }
        throw InputError(
            at: place, found: "\(Quantity.bytes(largest)), which needs about \(Quantity.bytes(memory)) of memory",
            expected: "at most \(Quantity.bytes(freeBytes)), the free memory")
    }

    // MARK: Placement

    var comparesPlacements: Bool { namesPlacements || placements.count > 1 }

    /// Which process runs which ranks; nil unless the clock is `mpi`.
    var processes: RankLayout? {
        clock == .mpi ? MPIWorld.group.map { RankLayout($0, ranksPerProcess: ranksPerProcess) } : nil
    }

    /// Never empty. By default, the launcher places the processes of MPI.
    func placementRules() throws(InputError) -> [PlacementRule] {
        if placements.isEmpty { return [.policy(clock == .mpi ? .none : .physicalFirst)] }
        return try placements.map { name throws(InputError) in try PlacementRule(parsing: name) }
    }

    /// Places `workers` by each rule. Default: one worker on each usable core.
    func place(workers: Int?) throws(InputError) -> (placements: [Placement], notes: [String]) {
        let machine = try Topology.ofThisMachine()
        let all = try placementRules().map { rule throws(InputError) in
            try Placement(rule, workers: workers, on: machine)
        }
        return (all, (machine.notices + all.flatMap(\.notices)).distinct)
    }
}
