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
import Training

extension GivenOptions {
    /// Floats of 16 bits. This codec cannot overflow, and needs no error feedback.
    private static let halfCodec = "bf16:rounding=stochastic"
    /// The codecs that compete for a user's gradient by default.
    private static let usualCodecs = [
        "fp8", "quantize:bits=8", "quantize:bits=4", "eden:bits=2", "sign", "top-k:fraction=0.01",
        "top-k:fraction=0.01+quantize:bits=8", "low-rank:rank=4",
    ]

    /// Whether the user asks which exchange suits a gradient, an error or some bandwidths.
    var asksForChoice: Bool { self.input != nil || self.maxError != nil || hasSeveralBandwidths }

    /// The collectives of `--algorithm` and `--codec`. `shapes` are those of the gradient's tensors, if it has any.
    func sweptCollectives(shapes: [[Int]]) throws(InputError) -> [SweptCollective] {
        let wantsCodecs = self.algorithm == nil && (self.input != nil || self.maxError != nil)
        let named =
            if let listed = try codecList() { listed } else { try codecs(named: wantsCodecs ? Self.usualCodecs : []) }
        let codecs = try named.map { codec throws(InputError) in
            (plain: codec, layered: shapes.isEmpty ? nil : try codec.layered(shapes))
        }
        if let option = [Options.sweep.maxError.facts, Options.clock.codecTime.facts].first(where: has), codecs.isEmpty
        {
            throw InputError(at: "\(option)", "needs \(Options.exchange.codec)")
        }
        var found: [SweptCollective]
        if self.algorithm == nil && !codecs.isEmpty {
            found = [.allReduce(.multiServer)]
            for (plain, layered) in codecs {
                let own = try layered?.makeCodec(count: shapes.reduce(0) { $0 + $1.reduce(1, *) })
                found.append(.compressed(.usual(forLayered: own) ?? .init(.multiServer), layered ?? plain))
            }
        } else {
            found = try sweptCollectives(codecs: codecs.map { $0.layered ?? $0.plain })
        }
        if asksForChoice, !named.contains(where: \.hasHalfFloats),
            let first = found.firstIndex(where: { $0.isAllReduce && $0.codec != nil })
        {
            found.insert(.compressed(.init(.multiServer), try CodecConfiguration(parsing: Self.halfCodec)), at: first)
        }
        return found.distinct
    }

    private func sweptCollectives(codecs: [CodecConfiguration]) throws(InputError) -> [SweptCollective] {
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
        guard let list = self.codec else { return nil }
        return try codecs(named: list.split(separator: ";", omittingEmptySubsequences: false).map(String.init))
    }

    /// Built-in codecs, or those of a host program.
    private func codecs(named names: [String]) throws(InputError) -> [CodecConfiguration] {
        try names.map { name throws(InputError) in
            if let own = console.parts.codecs[name] { own } else { try CodecConfiguration(parsing: name) }
        }
    }
}

extension CodecConfiguration {
    var hasHalfFloats: Bool { ["fp16", "bf16"].contains(tree?.name) }
}
