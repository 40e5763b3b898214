// Checks that the chosen algorithms can use the given options. The main thread uses it.

import CommandOptions
import Platform
import Training

/// An option that only some algorithms can use.
struct AlgorithmUse {
    let facts: OptionFacts
    /// An algorithm that supports one of these can use the option. So can an algorithm with the option in `ownOptions`.
    private let uses: Set<AlgorithmOption>
    /// Whether all compared algorithms must be able to use the option. Otherwise one of them is enough.
    private let isForAll: Bool

    /// An entry for each `AlgorithmOption`, for each of the algorithms' `ownOptions`, and for a few options that depend
    /// on an `AlgorithmOption`.
    private static let all: [AlgorithmUse] = {
        let exchange = Set(Options.exchange.options.map(\.facts.name))
        return AlgorithmOption.allCases.map { use in
            AlgorithmUse(
                facts: use.facts, uses: [use],
                isForAll: !exchange.contains(use.facts.name) && use != .batchSize && use != .stalenessEvery)
        } + [
            // Algorithms with `--nesterov` leave their steps to the worker's optimizer.
            AlgorithmUse(facts: Options.run.optimizer.facts, uses: [.nesterov], isForAll: true),
            AlgorithmUse(facts: Options.files.replay.facts, uses: [.recordOrder], isForAll: true),
            AlgorithmUse(facts: Options.run.measureCost.facts, uses: [.stalenessEvery], isForAll: false),
            AlgorithmUse(facts: Options.clock.codecTime.facts, uses: [.codec, .denseMessages], isForAll: false),
            // A comparison would be unfair if only some algorithms paid for these stages, had liars or started apart.
            AlgorithmUse(facts: Options.clock.fetchTime.facts, uses: [], isForAll: true),
            AlgorithmUse(facts: Options.clock.updateTime.facts, uses: [], isForAll: true),
            AlgorithmUse(facts: Options.exchange.byzantine.facts, uses: [], isForAll: true),
            AlgorithmUse(facts: Options.exchange.start.facts, uses: [], isForAll: true),
        ] + Algorithm.builtIn.flatMap { $0.facts.ownOptions }.map { AlgorithmUse(facts: $0, uses: [], isForAll: false) }
    }()

    /// The first given option that the algorithms cannot use; nil if they can use all given options.
    static func missing(_ algorithms: [Algorithm], _ given: GivenOptions) -> AlgorithmUse? {
        all.first { use in
            let isNativeClock = use.uses == [.clock] && given.clockKind == .native
            return given.has(use.facts) && !isNativeClock
                && !(use.isForAll ? algorithms.allSatisfy(use.suits) : algorithms.contains(where: use.suits))
        }
    }

    private func suits(_ algorithm: Algorithm) -> Bool {
        !algorithm.facts.options.isDisjoint(with: uses) || algorithm.facts.ownOptions.contains { $0.name == facts.name }
    }

    /// The names of all algorithms that can use the option, for errors.
    var algorithmNames: String { Algorithm.builtIn.map { Algorithm($0) }.filter(suits).map(\.name).listed("or") }

    /// Throws if the algorithms cannot use a given option. If there are `names`, it throws only for these options.
    static func check(_ algorithms: [Algorithm], _ given: GivenOptions, of names: [String]? = nil) throws(InputError) {
        guard let use = missing(algorithms, given), names?.contains(use.facts.name) ?? true else { return }
        let other = (use.isForAll ? algorithms.filter { !use.suits($0) }.prefix(1) : algorithms[...]).map(\.description)
        if use.uses == [.clock] && given.clockKind == .mpi {
            throw InputError(at: other.joined(), "needs shared memory, so it cannot run with \(use.facts) mpi")
        }
        throw InputError(
            at: use.facts.description,
            "cannot be combined with \(Options.run.algorithm) \(other.joined(separator: ",")); "
                + "it is for \(use.algorithmNames)")
    }
}
