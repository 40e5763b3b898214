// Decides how long coding takes on the modelled clock of a run. The coordinator's thread uses this code.

internal import Collectives
internal import Compression
internal import Messaging

extension RunPlan {
    /// The time that the clock charges for `codec`. The result is never `.declared`: that case is resolved here.
    func codecTime(of codec: CodecConfiguration?) -> CodecTime {
        let clock = options.clock
        guard clock.codecTime == .declared else { return clock.codecTime }
        guard clock.kind.isVirtual, let codec, let seconds = codec.declaredSecondsPerMegabyte else {
            return .none
        }
        // A run without a codec uses `nonzeros` and `identity` only to carry its plain vectors. That is free, because
        // the run knows its nonzeros without a pass.
        let isCarrier = codec.omitsZeros || codec.description == IdentityCodec.facts.name
        if isCarrier && options.exchange.codec == nil { return .none }
        return .perMegabyte(seconds: seconds * clock.messageScale)
    }

    /// Whether the user has asked a modelled clock to time all coding. Lists of nonzeros must then go through their
    /// codec, because the clock can only time a codec that runs.
    var timesNonzeros: Bool { hasPorts && ![.none, .declared].contains(options.clock.codecTime) }
}

extension TrainingOptions {
    /// Whether the virtual clock is set to charge the codec's declared time, but the codec declares none.
    package var lacksCodecTime: Bool {
        guard clock.kind.isVirtual, clock.codecTime == .declared, let codec = exchange.codec else { return false }
        return codec.declaredSecondsPerMegabyte == nil
    }

    /// Makes coding free, for a fair comparison with a codec that declares no time. A time that the user gave stays.
    package mutating func waiveDeclaredCodecTime() {
        if clock.codecTime == .declared && !lacksCodecTime { clock.codecTime = .none }
    }
}
