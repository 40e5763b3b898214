// Decodes the parts of a record to which algorithms can add their own keys. Synthesised decoders would drop these keys,
// because they read only the keys of declared properties.

internal import Platform

extension RunRecord {
    public init(from decoder: any Decoder) throws {
        var object = try RecordReader(decoder)
        settings = try object.required("settings")
        train = try object.required("train")
        test = try object.optional("test")
        network = try object.optional("network")
        modelIn = try object.optional("modelIn")
        deterministic = try object.required("deterministic")
        variesBy = try object.optional("variesBy")
        status = try object.required("status")
        points = try object.required("points")
        probes = try object.optional("probes")
        keptPoint = try object.required("keptPoint")
        updates = try object.required("updates")
        samples = try object.required("samples")
        seconds = try object.number("seconds")
        orderSeconds = try object.number("orderSeconds")
        shuffleSeconds = try object.optional("shuffleSeconds")
        evaluationSeconds = try object.number("evaluationSeconds")
        epochsPerEvaluation = try object.optional("epochsPerEvaluation")
        sampledRows = try object.optional("sampledRows")
        updatesPerSecond = try object.number("updatesPerSecond")
        samplesPerSecond = try object.number("samplesPerSecond")
        secondsToTarget = try object.optional("secondsToTarget")
        epochsToTarget = try object.optional("epochsToTarget")
        updatesToTarget = try object.optional("updatesToTarget")
        staleness = try object.required("staleness")
        estimatedMemoryBytes = try object.optional("estimatedMemoryBytes")
        exchange = try object.optional("exchange")
        workerLosses = try object.optional("workerLosses")
        partition = try object.optional("partition")
        theory = try object.optional("theory")
        speedUp = try object.optional("speedUp")
        rounds = try object.optional("rounds")
        updatesAreRounds = try object.optional("updatesAreRounds")
        targetAccuracy = try object.optional("targetAccuracy")
        varied = try object.optional("varied")
        identity = try object.optional("identity")
        notes = object.ifTypeMatches("notes") ?? []
        defaults = object.ifTypeMatches("defaults")
        traits = object.ifTypeMatches("traits")
        constantLoss = object.ifTypeMatches("constantLoss")
        witness = object.ifTypeMatches("witness")
        speedUpOverFastest = object.ifTypeMatches("speedUpOverFastest")
        pairs = object.ifTypeMatches("pairs") ?? []
        delaysOfRepeats = object.ifTypeMatches("delaysOfRepeats")
        undisturbedRowsPerSecond = object.ifTypeMatches("undisturbedRowsPerSecond")
        controls = object.ifTypeMatches("controls")
        gradientError = object.ifTypeMatches("gradientError")
        race = object.ifTypeMatches("race")
        rival = object.ifTypeMatches("rival")
        lossTables = object.ifTypeMatches("lossTables") ?? []
        loadOfOthers = object.ifTypeMatches("loadOfOthers")
        unfinished = object.ifTypeMatches("unfinished")
        figures = try object.remainingFigures()
        RecordMigration.migrate(&self)
    }
}

extension RunRecord.Exchange {
    public init(from decoder: any Decoder) throws {
        var object = try RecordReader(decoder)
        collective = try object.optional("collective")
        codec = try object.optional("codec")
        errorFeedback = try object.required("errorFeedback")
        momentum = try object.number("momentum")
        nesterov = try object.required("nesterov")
        weightDecay = try object.number("weightDecay")
        clipNorm = try object.optional("clipNorm")
        warmUpEpochs = try object.number("warmUpEpochs")
        clock = try object.required("clock")
        latencySeconds = try object.optional("latencySeconds")
        secondsPerMegabyte = try object.optional("secondsPerMegabyte")
        ports = try object.optional("ports")
        network = try object.optional("network")
        links = try object.optional("links")
        modelledSeconds = try object.optional("modelledSeconds")
        straggler = try object.optional("straggler")
        computeSeconds = try object.optional("computeSeconds")
        computeWasMeasured = try object.required("computeWasMeasured")
        codecTime = try object.optional("codecTime")
        pricedParameters = try object.optional("pricedParameters")
        secondsPerIteration = try object.number("secondsPerIteration")
        predictedSecondsPerIteration = try object.optional("predictedSecondsPerIteration")
        bytesPerIteration = try object.number("bytesPerIteration")
        messagesPerIteration = try object.number("messagesPerIteration")
        droppedGradients = try object.optional("droppedGradients")
        droppedShare = try object.optional("droppedShare")
        compressionRatio = try object.optional("compressionRatio")
        codecSecondsPerIteration = try object.optional("codecSecondsPerIteration")
        note = try object.optional("note")
        faults = try object.optional("faults")
        figures = try object.remainingFigures()
    }
}

extension RunRecord.Faults {
    public init(from decoder: any Decoder) throws {
        var object = try RecordReader(decoder)
        name = try object.required("name")
        messages = try object.required("messages")
        lost = try object.required("lost")
        missing = try object.required("missing")
        stoppedSteps = try object.required("stoppedSteps")
        effect = try object.required("effect")
        figures = try object.remainingFigures()
    }
}

/// Reads the keys of one object, and remembers which ones it has read.
private struct RecordReader {
    private let object: KeyedDecodingContainer<StringKey>
    /// The keys that do not belong to an algorithm. The initial ones describe the process that wrote the file.
    private var known: Set = [
        "schema", "commandLine", "seed", "machine", "toolchain", "version", "startedAt", "processSeconds",
        "processorSeconds", "stageSeconds",
    ]

    init(_ decoder: any Decoder) throws { object = try decoder.container(keyedBy: StringKey.self) }

    mutating func required<Value: Decodable>(_ name: String) throws -> Value {
        known.insert(name)
        return try object.decode(Value.self, forKey: StringKey(stringValue: name))
    }

    mutating func optional<Value: Decodable>(_ name: String) throws -> Value? {
        known.insert(name)
        return try object.decodeIfPresent(Value.self, forKey: StringKey(stringValue: name))
    }

    /// The value of a key that a user's algorithm may use, too. A value of another type stays among the figures.
    mutating func ifTypeMatches<Value: Decodable>(_ name: String) -> Value? {
        let value = try? object.decodeIfPresent(Value.self, forKey: StringKey(stringValue: name))
        if value != nil { known.insert(name) }
        return value
    }

    /// JSON has null for a number that is not finite.
    mutating func number(_ name: String) throws -> Double { try optional(name) ?? .nan }

    func remainingFigures() throws -> AlgorithmFigures { try AlgorithmFigures(object, except: known) }
}
