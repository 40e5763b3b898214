// Declares options about the messages between workers.

import Platform

package final class ExchangeSection: OptionSection {
    package let title = "Exchange"
    private static let verbs: Set<Verb> = [.train, .staleness, .theory]

    package let codec = text(
        .codec, "codec", "Compress messages with this codec, such as sign. `relaxed codecs` lists all codecs.",
        verbs.union([.benchCodecs, .benchCollectives, .advise]),
        OptionTraits(
            soughtAs: ["compression", "compress", "quantize"], separator: ";",
            help: [
                .benchCollectives: "Time AllReduce with these codecs, such as 'sign;fp16', and without.",
                .advise: "Compare these codecs, such as 'sign;fp8', instead of the usual ones.",
            ]),
        example: "sign")

    package let collective = text(
        .collective, "name",
        """
        How workers exchange vectors, such as ring-allreduce, multi-server, all-gather:by=doubling or hierarchical. \
        The last takes the groups of --network, or groups=G. Default: direct; the fastest AllReduce on a modelled \
        clock; ring-allreduce over MPI. global-replica takes multi-server. So does a codec whose messages do not add \
        up, but all-gather if its relative error exceeds 1.
        """, verbs, OptionTraits(rare: true, soughtAs: ["allreduce", "exchange"]), example: "multi-server")

    package let errorFeedback = flag(
        .errorFeedback, "csgd: add the error of each compression to the next vector to compress, as ec-sgd does.",
        verbs, OptionTraits(rare: true))

    package let allowBias = flag(
        .allowBias, "Accept a biased codec in algorithms whose theory assumes an unbiased one, such as csgd.", verbs,
        OptionTraits(rare: true))

    package let denseMessages = flag(
        .denseMessages, "Send sparse gradients as dense vectors, zeros included.", verbs, OptionTraits(rare: true))

    package let byzantine = text(
        .byzantine, "count:attack",
        """
        The number of Byzantine workers and their attack, such as 2:sign-flip. Attacks: sign-flip[:FACTOR], gaussian[:DEVIATION], zero, \
        little-is-enough[:Z] or label-flip.
        """, .training, OptionTraits(rare: true, soughtAs: ["malicious", "attack"]), example: "1:sign-flip")

    package let aggregate = text(
        .aggregate, "rule",
        """
        How a server combines the workers' vectors, such as median, trimmed-mean[:F], krum[:F], geometric-median or \
        centred-clipping[:RADIUS]. Default: mean.
        """, .training, OptionTraits(rare: true, soughtAs: ["robust", "aggregator"]), example: "median")

    package let start = text(
        .start, "models",
        "The workers' first models: equal, or spread:R for random ones at a distance R from their mean. Default: equal.",
        .training, OptionTraits(rare: true), example: "spread:1")

    package let rules: [OptionRule] = []
}
