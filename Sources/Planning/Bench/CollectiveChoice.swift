// Decides which collectives a benchmark measures. Runs on the main thread.

import Benchmarks
import Collectives
import Compression
import Messaging
import Platform
import Reporting

extension BenchmarkRequest {
    /// Floats of 16 bits. This codec cannot overflow, and needs no error feedback.
    private static let halfCodec = "bf16:rounding=stochastic"
    /// The codecs that compete for a user's gradient by default.
    private static let usualCodecs = [
        "fp8", "quantize:bits=8", "quantize:bits=4", "eden:bits=2", "sign", "top-k:fraction=0.01",
        "top-k:fraction=0.01+quantize:bits=8", "low-rank:rank=4",
    ]

    var hasInput: Bool { input != nil || !inputNames.isEmpty }
    /// Whether the user asks which exchange suits a gradient, an error or some bandwidths.
    var asksForChoice: Bool { hasInput || maxError != nil || networks.count > 1 }

    /// The collectives with their codecs. `shapes` are those of the gradient's tensors, if it has any.
    func sweptCollectives(shapes: [[Int]]) throws(InputError) -> [SweptCollective] {
        let wantsCodecs = codecs.isEmpty && collectives.isEmpty && (hasInput || maxError != nil)
        let named =
            wantsCodecs
            ? try Self.usualCodecs.map { name throws(InputError) in try CodecConfiguration(parsing: name) } : codecs
        if named.isEmpty, maxError != nil || codecTime != nil {
            throw InputError(at: maxError != nil ? "--max-error" : "--codec-time", "needs \(Setting.codec)")
        }
        let usual = try named.map { codec throws(InputError) in try codec.usualExchange(shapes: shapes) }
        var found: [SweptCollective]
        if !collectives.isEmpty {
            found = try namedCollectives(codecs: usual.map(\.codec))
        } else if !named.isEmpty {
            found = [.allReduce(.multiServer)] + usual.map { .compressed($0.exchange, $0.codec) }
        } else {
            found = ownCollectives.isEmpty ? usualCollectives : []
        }
        if asksForChoice, !named.contains(where: \.hasHalfFloats),
            let first = found.firstIndex(where: \.isCompressedAllReduce)
        {
            found.insert(.compressed(.init(.multiServer), try CodecConfiguration(parsing: Self.halfCodec)), at: first)
        }
        return found.distinct + ownCollectives.sorted { $0.key < $1.key }.map { .own(.init(name: $0, sum: $1)) }
    }

    private var usualCollectives: [SweptCollective] {
        guard let layout = processes else {
            return AllReduceAlgorithm.allCases.filter { clock == .native || $0 != .direct }.map { .allReduce($0) }
        }
        let isOneEach = layout.ranksPerProcess == 1 && workerCounts.allSatisfy { $0 == layout.capacity }
        return [.allReduce(.ring)] + (isOneEach ? [.library] : [])
    }

    private func namedCollectives(codecs: [CodecConfiguration]) throws(InputError) -> [SweptCollective] {
        let option = Setting.algorithm
        let found = try SweptCollective.all(named: collectives, codecs: codecs, at: "\(option)")
        if clock != .mpi && found.contains(.library) {
            throw InputError(at: "\(option) \(SweptCollective.library.name)", "needs --clock mpi")
        }
        if clock.isModel, let silent = found.first(where: { !$0.sendsMessages }) {
            throw InputError(at: "\(option) \(silent.name)", "needs --clock native, because it sends no messages")
        }
        return found
    }
}

extension SweptCollective {
    var isCompressedAllReduce: Bool { isAllReduce && codec != nil }
}

extension CodecConfiguration {
    var hasHalfFloats: Bool { ["fp16", "bf16"].contains(tree?.name) }

    /// The codec for a model with tensors of these shapes, and the collective that training would choose for it.
    func usualExchange(shapes: [[Int]]) throws(InputError) -> (exchange: CompressedExchange, codec: CodecConfiguration)
    {
        let layered = shapes.isEmpty ? nil : try layered(shapes)
        let codec = try layered?.makeCodec(count: shapes.reduce(0) { $0 + $1.reduce(1, *) })
        return (.usual(forLayered: codec) ?? .init(.multiServer), layered ?? self)
    }
}
