// Builds a run's identity in the old format, from before `identity.version`, so that `--resume` finds runs in old
// records. The main thread uses this code.

import CommandOptions
import Compression
import Experiments
import Measurement
import Platform
import Training

extension PreparedRun {
    /// The old identity: the options as they were typed, plus the defaults that depend on the other runs or on the
    /// machine.
    func formerIdentity(_ given: GivenOptions) -> RunIdentity {
        let ignored =
            [Options.run.seeds.facts, Options.run.jobs.facts, Options.data.test.facts, Options.data.cache.facts]
            + Options.output.options.map(\.facts)
            + Options.files.options.map(\.facts).filter { ![.modelIn, .replay].contains($0.setting) }
        var former = RunIdentity(typedOptions: given.texts(without: ignored))
        let algorithm = options.algorithm
        let settings = SettingTree(parsing: algorithm.description).entries.map(\.description).sorted()
        former[.algorithm] = algorithm.name + (settings.isEmpty ? "" : ":") + settings.joined(separator: ",")
        for setting in [.seed, .workers, .batchSize, .epochs, RunIdentity.data] { former[setting] = identity[setting] }
        former[.codec] = options.exchange.codec?.description
        let paths = algorithm.tree.paths + given.tracePaths + [given.network].compactMap(\.self)
        let sums = paths.compactMap { RunIdentity.checksum(ofFile: $0).flatMap { UInt64($0, radix: 16) } }
        former[RunIdentity.files] = sums.isEmpty ? nil : String(sums.reduce(0, &+), radix: 16)
        return former
    }
}
