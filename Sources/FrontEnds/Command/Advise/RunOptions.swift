// Turns a candidate of `relaxed advise` into the options of a run. The main thread uses this code.

import CommandOptions
import Compression
import Platform
import Reporting
import Theory
import Training

/// The user's options, without those for output, and with those that select a candidate on the modelled network.
struct RunOptions {
    /// The values by name. A flag has the value "".
    private(set) var texts: [String: String] = [:]

    /// Without a `line`, one worker runs plain SGD.
    init(_ given: GivenOptions, _ header: AdviceHeader, _ line: AdviceRecord.Line?) {
        let output = Options.output.options.map(\.facts.name)
        for (option, text) in given.all where option.verbs.contains(.train) && !output.contains(option.name) {
            texts[option.name] = text
        }
        let candidate = line?.row.candidate
        set(Options.run.algorithm, line?.algorithm ?? GradientAggregation.facts.name)
        set(Options.exchange.collective, candidate?.collective)
        set(Options.exchange.codec, candidate?.codec?.description)
        set(Options.run.workers, "\(line?.workers ?? 1)")
        set(Options.run.batchSize, header.batchSize.map(String.init))
        set(Options.clock.clock, "virtual")
        set(Options.clock.compute, Quantity.typedSeconds(header.computeSeconds))
        set(Options.clock.codecTime, line?.row.codingSeconds.map { Quantity.typedSeconds($0) })
        if line == nil { set(Options.clock.straggler, nil) }
        // A model that stands in for another must send whole vectors.
        guard let parameters = given.parameters ?? given.asParameters else { return }
        set(Options.clock.asParameters, "\(parameters)")
        let mayList = candidate?.algorithm.facts.options.contains(.denseMessages) == true && candidate?.codec == nil
        if mayList { set(Options.exchange.denseMessages, "") }
    }

    /// Nil removes the option.
    mutating func set(_ option: DeclaredOption<some Sendable>, _ text: String?) { texts[option.facts.name] = text }

    func given(for verb: Verb) throws(InputError) -> GivenOptions {
        try GivenOptions(texts.merging([Options.output.quiet.facts.name: ""]) { $1 }, for: verb)
    }
}
