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
        let option = Options.run.algorithm
        let codecs = try codecList() ?? []
        guard let algorithm = self.algorithm ?? (codecs.isEmpty ? nil : CompressedCollective.multiServer.rawValue)
        else {
            if let layout = processes {
                let counts = try workerCounts() ?? [layout.capacity]
                let isOneEach = layout.ranksPerProcess == 1 && counts == [layout.capacity]
                return [.allReduce(.ring)] + (isOneEach ? [.library] : [])
            }
            return AllReduceAlgorithm.allCases.filter { clockKind == .native || $0 != .direct }
                .map(SweptCollective.allReduce)
        }
        let found = try SweptCollective.all(named: SettingTree.items(of: algorithm), codecs: codecs, at: "\(option)")
        if clockKind != .mpi && found.contains(.library) {
            throw InputError(at: "\(option) \(SweptCollective.library.name)", "needs \(Options.clock.clock) mpi")
        }
        if clockKind.isModel, let silent = found.first(where: { !$0.sendsMessages }) {
            throw InputError(
                at: "\(option) \(silent.name)", "needs \(Options.clock.clock) native, because it sends no messages")
        }
        return found
    }

    /// The codecs of `--codec`, which semicolons separate; nil without that option.
    func codecList() throws(InputError) -> [CodecConfiguration]? {
        try self.codec?.split(separator: ";", omittingEmptySubsequences: false).map { text throws(InputError) in
            try CodecConfiguration(parsing: String(text))
        }
    }
}
