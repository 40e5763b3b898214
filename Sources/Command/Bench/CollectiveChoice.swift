// Reads which collectives `relaxed bench collectives` measures. Runs on the main thread.

import Benchmarks
import Collectives
import CommandOptions
import Compression
import Messaging
import Planning
import Platform
import Reporting
import SwitchModel

extension GivenOptions {
    /// The collectives of `--algorithm` and `--codec`.
    func sweptCollectives() throws(InputError) -> [SweptCollective] {
        if let codecs = self.codec { return try compressedCollectives(codecs) }
        let option = Options.run.algorithm
        guard let algorithm = self.algorithm else {
            if let layout = processes {
                let counts = try workerCounts() ?? [layout.capacity]
                let isOneEach = layout.ranksPerProcess == 1 && counts == [layout.capacity]
                return [.allReduce(.ring)] + (isOneEach ? [.library] : [])
            }
            return AllReduceAlgorithm.allCases.filter { clockKind == .native || $0 != .direct }
                .map(SweptCollective.allReduce)
        }
        var known = SweptCollective.allCases
        for word in algorithm.split(separator: ",") where word.hasPrefix(Hierarchy.name + ":") {
            var settings = try NamedSettings(parsing: word, at: "\(option)")
            known.append(.hierarchical(groups: try settings.integer("groups", default: 1, in: 1...65_536)))
            try settings.finish()
        }
        let found = try Self.list(algorithm, of: known, at: option, "algorithm", name: \.name)
        if clockKind != .mpi && found.contains(.library) {
            throw InputError(at: "\(option) \(SweptCollective.library.name)", "needs \(Options.clock.clock) mpi")
        }
        if clockKind.isModel, let silent = found.first(where: { !$0.sendsMessages }) {
            throw InputError(
                at: "\(option) \(silent.name)", "needs \(Options.clock.clock) native, because it sends no messages")
        }
        return found
    }

    /// Each collective without a codec, for comparison, and then with each of `codecs`.
    private func compressedCollectives(_ codecs: String) throws(InputError) -> [SweptCollective] {
        var configurations: [CodecConfiguration] = []
        for text in codecs.split(separator: ";", omittingEmptySubsequences: false) {
            configurations.append(try CodecConfiguration(parsing: String(text)))
        }
        let (option, all) = (Options.run.algorithm, CompressedCollective.allCases)
        let names = self.algorithm ?? CompressedCollective.multiServer.rawValue
        let exactOnly = Set(SweptCollective.allCases.map(\.name)).subtracting(all.map(\.rawValue))
        if let name = names.split(separator: ",").first(where: { exactOnly.contains(String($0)) }) {
            throw InputError(
                at: "\(option)", found: "\(name), which takes no \(Options.exchange.codec)",
                expected: all.map(\.rawValue).listed("or"))
        }
        var seen: Set<SweptCollective> = []
        return try Self.list(names, of: all, at: option, "algorithm", name: \.rawValue).flatMap { collective in
            [.allReduce(AllReduceAlgorithm(rawValue: collective.rawValue) ?? .ring)]
                + configurations.map { SweptCollective.compressed(collective, $0) }
        }.filter { seen.insert($0).inserted }
    }
}
