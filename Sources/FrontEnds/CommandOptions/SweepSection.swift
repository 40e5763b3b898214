// Declares the options of the benchmarks. The options for the range of sizes use the same letters as nccl-tests.

import Platform

package final class SweepSection: OptionSection {
    package let title = "Benchmark"

    package let b = text(
        "b", "bytes", "Smallest size, such as 4, 16K, 1.5M or 100MB. K and KiB are 1,024; kB is 1,000.", .benchmarks,
        example: "4K")
    package let e = text("e", "bytes", "Largest size.", .benchmarks, example: "4K")
    package let f = count(
        "f", value: "factor", in: 1...Int.max, "Factor from one size to the next. Default: 4.", .benchmarks)
    package let n = count(
        "n", in: 1...1_000_000, "Timed iterations per size. Default: depends on the benchmark.",
        .benchmarks)
    package let w = count(
        "w", in: 0...1_000_000, "Untimed warm-up iterations per size. Default: at most 5.", .benchmarks)
    package let c = count(
        "c", value: "0|1", in: 0...1, "Whether to check the results: 1 or 0. Default: 1.", .benchmarks)

    package let input = text(
        "input", "kind",
        """
        The vectors to encode: heavy-tailed, normal or sparse random numbers, or a file: safetensors, .npy, .npz, or \
        raw float32 in a .f32 file. Default: heavy-tailed.
        """, [.benchCodecs, .benchCollectives],
        OptionTraits(help: [
            .benchCollectives:
                "The gradient: heavy-tailed, normal or sparse random numbers, or a safetensors, .npy, .npz or .f32 file. Several files, or a folder of them, give each worker its own. Default: heavy-tailed."
        ]), example: "normal")

    package let tensors = text(
        "tensors", "pattern",
        "Use only the tensors with these names, separated by commas. * stands for any text, as in '*.mlp.*'.",
        [.benchCodecs, .benchCollectives, .codecs],
        OptionTraits(rareVerbs: [.benchCollectives], soughtAs: ["tensor", "layers"], separator: ","),
        example: "*.weight")

    package let maxError = number(
        "max-error", "alpha",
        "Recommend only codecs with at most this error in each tensor, and name the one with the smallest messages. Default: 1 for csgd, 0.5 for ec-sgd. The limit for ec-sgd is never above 1.",
        [.benchCodecs, .benchCollectives],
        OptionTraits(help: [
            .benchCollectives:
                "Let only codecs win whose mean has at most this relative squared error. Default: 1, or 0.5 for a biased codec, whose limit is never above 1."
        ]),
        expected: "a number of at least 0"
    ) { $0 >= 0 }

    package let draws = count(
        "draws", in: 2...100_000,
        "Even number of encodings for estimating errors. Default: 2 to 2,048, fewer for larger inputs.", [.benchCodecs],
        OptionTraits(rare: true))

    package let fit = flag(
        "fit", "Estimate the network's latency and transfer time from the measured times.", [.benchCollectives])

    package let mailbox = text(
        "mailbox", "list", "What to measure, separated by commas. Default: communicator,round-trip,window.",
        [.benchMailboxes], example: "window")

    package var rules: [OptionRule] {
        [
            OptionRule(Options.run.maxSeconds.facts, excludes: n.facts, verbs: [.benchCodecs, .benchCollectives]),
            OptionRule(
                Options.run.maxSeconds.facts, excludes: Options.clock.clock.facts, of: ["virtual", "wall", "mpi"],
                verbs: [.benchCollectives]),
            fit.excludes(Options.clock.compute), fit.excludes(Options.exchange.codec), fit.excludes(input),
            fit.excludes(maxError), fit.excludes(Options.clock.network),
        ]
    }
}
