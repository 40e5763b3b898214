// Decides which collectives a benchmark measures. Runs on the main thread.

import Benchmarks
import Collectives
import Compression
import Messaging
import Platform
import Reporting

extension BenchmarkRequest {
    /// The codecs that compete for a user's gradient by default.
    private static let usualCodecs = [
        "fp8", "mxfp8", "int8", "quantize:bits=8", "mxfp4", "nf4", "quantize:bits=4", "eden:bits=2", "sign",
        "top-k:fraction=0.01",
        "top-k:fraction=0.01+quantize:bits=8", "low-rank:rank=4",
    ]

    var hasInput: Bool { input != nil || gradients != nil || !inputNames.isEmpty }
    /// Whether the user asks which exchange suits a gradient, an error or some networks.
    var asksForChoice: Bool { asksAboutGradient || networks.count > 1 }
    var asksAboutGradient: Bool { hasInput || maxError != nil }

    /// The collectives to measure, each with its codec if it has one.
    func sweptCollectives(for gradient: ExchangedGradient) throws(InputError) -> [SweptCollective] {
        let usesDefaultCodecs = codecs.isEmpty && collectives.isEmpty && asksAboutGradient
        let defaults = Self.usualCodecs + (maxError == 0 ? [NonzerosCodec.facts.name] : [])
        let competing =
            usesDefaultCodecs
            ? try defaults.map { name throws(InputError) in try CodecConfiguration(parsing: name) } : codecs
        if competing.isEmpty, maxError != nil || codecTime != nil {
            throw InputError(at: maxError != nil ? "--max-error" : "--codec-time", "needs \(Setting.codec)")
        }
        // A route is the collective that carries a codec's messages.
        let routes = try competing.map { codec throws(InputError) in try codec.usualRoute(shapes: gradient.shapes) }
        var selected: [SweptCollective]
        if !collectives.isEmpty {
            selected = try namedCollectives(codecs: routes.map(\.codec))
        } else if !competing.isEmpty {
            selected = [.allReduce(.multiServer)] + routes.map { .compressed($0.route, $0.codec) }
        } else {
            selected = ownCollectives.isEmpty ? usualCollectives : []
        }
        // A recommendation always considers 16-bit floats: in the gradient's own format, if it is stored in 16 bits.
        let has16BitCodec = competing.contains {
            gradient.halfFormat == nil ? $0.hasHalfFloats : gradient.isStored(as: $0)
        }
        if asksForChoice, !has16BitCodec, let first = selected.firstIndex(where: \.isCompressedAllReduce) {
            // bf16 cannot overflow, and stochastic rounding needs no error feedback.
            let halfFloats = try CodecConfiguration(parsing: "\(gradient.halfFormat ?? "bf16"):rounding=stochastic")
            selected.insert(.compressed(.coded(.multiServer), halfFloats), at: first)
        }
        return selected.distinct + ownCollectives.sorted { $0.key < $1.key }.map { .own(.init(name: $0, sum: $1)) }
    }

    /// Whether the user has named this codec.
    func names(_ codec: CodecConfiguration) -> Bool { codecs.contains { $0.description == codec.description } }

    /// By default all AllReduces compete, but `direct` only on the native clock. Over MPI, the ring competes with the
    /// MPI library's own AllReduce, which needs exactly one worker in each process.
    private var usualCollectives: [SweptCollective] {
        guard let layout = processes else {
            return AllReduceAlgorithm.allCases.filter { clock == .native || $0 != .direct }.map { .allReduce($0) }
        }
        let hasOneRankPerProcess = layout.ranksPerProcess == 1 && workerCounts.allSatisfy { $0 == layout.capacity }
        return [.allReduce(.ring)] + (hasOneRankPerProcess ? [.library] : [])
    }

    private func namedCollectives(codecs: [CodecConfiguration]) throws(InputError) -> [SweptCollective] {
        let option = Setting.algorithm
        let selected = try SweptCollective.all(named: collectives, codecs: codecs, at: "\(option)")
        if clock != .mpi && selected.contains(.library) {
            throw InputError(at: "\(option) \(SweptCollective.library.name)", "needs --clock mpi")
        }
        if clock.isModel, let silent = selected.first(where: { !$0.sendsMessages }) {
            throw InputError(at: "\(option) \(silent.name)", "needs --clock native, because it sends no messages")
        }
        return selected
    }
}

extension SweptCollective {
    var isCompressedAllReduce: Bool { isAllReduce && codec != nil }
}
