// Turns `--placement distances` into a sweep over the distances of a machine.

import CommandOptions
import Platform
import Reporting

/// The distances between cores that a command compares, and the number of workers that runs at each of them.
/// A distance says what two CPUs share, such as a core, a cache or a memory node.
struct ComparedDistances {
    /// The value of `--placement` that asks for the comparison.
    static let name = "distances"
    static let verbs: Set<Verb> = [.train, .staleness, .benchCollectives, .benchMailboxes]

    /// The distances from near to far. There is at least one.
    let distances: [CPUDistance]
    /// The number of workers, or the largest count of `--workers`.
    let workers: Int
    private(set) var notes: [String] = []

    private static let place = "\(Options.run.placement) \(name)"

    /// Finds the distances at which the machine has room for `asked` workers, and throws if there is none. If `asked`
    /// is nil, it chooses a worker count that fits at all distances.
    init(workers asked: Int?, for verb: Verb, on machine: Topology) throws(InputError) {
        let present = CPUDistance.allCases.filter { $0.capacity(on: machine) > 0 }
        guard let largestCapacity = present.map({ $0.capacity(on: machine) }).max(), asked != 1 else {
            throw InputError(at: Self.place, "needs at least two workers, and two usable CPUs")
        }
        let fittingEverywhere = present.map { PlacementRule.distance($0).defaultWorkerCount(on: machine) }.min() ?? 2
        let workers = asked ?? Self.defaultWorkers(for: verb, fittingEverywhere: fittingEverywhere)
        guard workers <= largestCapacity else {
            throw InputError(
                at: "\(Options.run.workers)", found: "\(workers)",
                expected: "at most \(largestCapacity) with \(Self.place), so that no workers take turns")
        }
        self.workers = workers
        distances = present.filter { $0.capacity(on: machine) >= workers }
        let omitted = present.filter { $0.capacity(on: machine) < workers }
        if !omitted.isEmpty {
            notes.append("left out, because \(workers) workers do not fit: " + omitted.map(\.rawValue).listed("and"))
        } else if present.count == 1 {
            notes.append("the usable CPUs have only one distance, \(present[0].rawValue)")
        }
    }

    private static func defaultWorkers(for verb: Verb, fittingEverywhere: Int) -> Int {
        switch verb {
        case .benchMailboxes: 2
        // Take the largest power of two below `fittingEverywhere`. This leaves a core free for a parameter server, and
        // some collectives take extra steps unless N is a power of two.
        case .benchCollectives: Array(sequence(first: 2) { 2 * $0 }.prefix { $0 < fittingEverywhere }).last ?? 2
        default: fittingEverywhere
        }
    }

    /// Removes `--placement distances` from `texts`, which maps option names to values, and sets `--workers` in
    /// `texts`. Returns nil if that placement was not given.
    static func take(from texts: inout [String: String], for verb: Verb, beside axes: [SweepAxis]) throws(InputError)
        -> ComparedDistances?
    {
        let placement = Options.run.placement.facts
        let workers = Options.run.workers.facts
        guard verbs.contains(verb), texts[placement.name] == name else { return nil }
        if let clock = texts[Options.clock.clock.facts.name], ["virtual", "mpi"].contains(clock) {
            throw InputError(at: place, "cannot be combined with \(Options.clock.clock) \(clock)")
        }
        if axes.contains(where: { $0.option?.name == placement.name }) {
            throw InputError(at: place, "cannot be combined with \(Options.run.sweep) \(placement.name)")
        }
        // The worker counts come from a sweep over --workers, or else from that option itself.
        var workersOption = texts.filter { $0.key == workers.name }
        if let axis = axes.first(where: { $0.option?.name == workers.name }) {
            workersOption = [workers.name: axis.values.joined(separator: ",")]
        }
        let asked = try GivenOptions(workersOption, for: verb).workerCounts()?.max()
        let compared = try ComparedDistances(workers: asked, for: verb, on: .ofThisMachine())
        texts[placement.name] = nil
        if asked == nil && workers.verbs.contains(verb) { texts[workers.name] = "\(compared.workers)" }
        return compared
    }

    var axis: SweepAxis { SweepAxis(key: "\(Options.run.placement)", values: distances.map(\.rawValue)) }

    /// The error for `--placement distances` in a command that can use only one placement.
    static var refusal: InputError {
        InputError(
            at: place,
            "needs train, staleness, bench collectives or bench mailboxes, and cannot be a value of a sweep or an algorithm's setting"
        )
    }
}
