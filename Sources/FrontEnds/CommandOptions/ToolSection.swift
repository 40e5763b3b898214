// Declares options that only one or two verbs (subcommands of `relaxed`) have. A comment above each group names its
// verbs.

import Platform

package final class ToolSection: OptionSection {
    package let title = "Main"

    // For `relaxed simulate`.
    package let pattern = text(
        "pattern", "name", "Simulate this communication pattern, such as ring-allreduce or parameter-server.",
        [.simulate], example: "ring-allreduce")
    package let events = file(
        "events",
        "Simulate the messages in a JSON file: an array of {\"at\": 5, \"from\": 1, \"to\": 2, \"megabytes\": 1}.",
        [.simulate])
    package let megabytes = number(
        "megabytes", "size", "Size of the exchanged vectors, in megabytes of 10^6 bytes.", [.simulate, .topology],
        OptionTraits(help: [.topology: "Size of the exchanged vectors, in megabytes of 10^6 bytes. Default: 1."]),
        expected: "a size of at least 0"
    ) { $0 >= 0 }
    package let compression = number(
        "compression", "factor", "Divide the size of every message by this.", [.simulate],
        expected: "a positive number", example: "2"
    ) { $0 > 0 }
    package let updates = count(
        "updates", in: 1...1_000_000_000_000,
        "asgd: total updates of all workers. parameter-server: total gradients, N per iteration. Default: N.",
        [.simulate])
    package let servers = text(
        "servers", "count or sizes",
        "For asgd: the number of servers, or the relative sizes of their parts, such as 4:2:1:1. Default: 1.",
        [.simulate], example: "2")
    package let pipelined = count(
        "pipelined", in: 1...1_024, "asgd: number of gradients that one worker may have in flight. Default: 1.",
        [.simulate])
    package let summary = flag(
        "summary",
        "Show only the total time and the closed form. Individual messages are not stored, which saves memory.",
        [.simulate])

    // For `relaxed topology`.
    package let weights = choice(
        .weights, "rule", ["standard", "uniform", "metropolis", "lazy", "fastest"],
        """
        Weights of the mixing matrix W: standard, uniform, metropolis, lazy or fastest. Default: standard, which means \
        uniform if all degrees are equal, otherwise metropolis.
        """, [.topology])

    // For `relaxed codecs`.
    package let encode = text(
        "encode", "numbers", "Encode these numbers, separated by commas, and show the message and what it decodes to.",
        [.codecs], example: "0.3,-0.5,1.3")
    package let encodeFile = file(
        "encode-file",
        "Encode the tensors of this file into --out. It may be safetensors, the index.json or folder of shards, .npy, .npz or .f32.",
        [.codecs])
    package let decodeFile = file(
        "decode-file",
        "Decode a file from --encode-file into --out, whose name ends in .npy, .safetensors or, for shards, .safetensors.index.json.",
        [.codecs])

    // For `relaxed theory`.
    package let accuracy = number(
        "accuracy", "epsilon", "Squared gradient norm to reach. Default: a hundredth of the initial one.",
        [.theory])

    // For `relaxed advise` and `relaxed data generate quadratic`.
    package let parameters = count(
        "parameters", in: 1...1_000_000_000_000, "d, the number of model parameters, such as 25M.",
        [.advise, .generateQuadratic],
        OptionTraits(
            soughtAs: ["params", "model-size"],
            help: [.generateQuadratic: "d, the number of model parameters. Default: 16."]))
    package let runs = count(
        "runs", in: 0...100, "Number of best candidates whose commands are run, to measure their times. Default: 3.",
        [.advise],
        OptionTraits(rare: true))

    // For `relaxed predict` and `relaxed data info`.
    package let write = choice(
        .write, "what", ["labels", "scores", "probabilities"],
        "Output per row in --out: labels (default), scores or probabilities. Multiclass models write "
            + "one score per class, in label order.", [.predict])
    package let top = count(
        "top", in: 0...1_000_000_000,
        """
        For ratings: list this many new items per user, the best first. For data info: list this many of the \
        most frequent features; default 10.
        """,
        [.predict, .dataInfo],
        OptionTraits(
            help: [
                .predict: "For ratings: list this many new items per user, the best first.",
                .dataInfo: "List this many of the most frequent features. Default: 10.",
            ]))
    package let user = text("user", "name", "With --top: list items only for this user.", [.predict], example: "1")

    // For `relaxed report`.
    package let figure = text(
        "figure", "name",
        """
        Draw a single figure instead of the page, such as accuracy-epochs, loss-by-step-size, tau or \
        timeline. An unknown name lists all.
        """,
        [.report, .theory, .simulate],
        OptionTraits(
            rareVerbs: [.theory, .simulate],
            help: [
                .theory: "descent: draw the loss along the negative gradient, and its quadratic bound.",
                .simulate: "machines: draw the machines, the switch, and the megabytes that pass each port.",
            ]),
        example: "staleness")
    package let select = text(
        "select", "conditions",
        "Use only some runs, by algorithm, workers, seed or a swept option, such as workers=8,32. Semicolons separate conditions.",
        [.report], OptionTraits(soughtAs: ["only", "filter", "where"]), example: "workers=2")
    package let theme = choice(
        "theme", "theme", ["light", "dark"],
        "Colours: light or dark. Default: the page follows the reader's system; a figure is light.", [.report])
    package let pageTitle = text(
        "title", "text", "The title of the page, or a line above a single figure.", [.report], example: "Study")

    package let legend = text(
        "legend", "names",
        "New names for the curves of --figure, in the order of its key and separated by semicolons. An empty one changes nothing.",
        [.report], OptionTraits(soughtAs: ["labels", "names"]), example: "ours;theirs")

    package let size = text(
        "size", "length",
        "The width of --figure on paper, such as 3.3in or 8.4cm, or both sides, such as 3.3inx4in. The text is then set in 7.5 points.",
        [.report], OptionTraits(soughtAs: ["width", "height", "figsize", "font-size"]), example: "3.3in")

    // For `relaxed survey` and `relaxed staleness`.
    package let budget = time(
        "budget", "The time to plan for, such as 1min. The parts are shortened to fit. Default: 5min.",
        [.survey, .staleness],
        OptionTraits(
            soughtAs: ["max-seconds", "timeout", "time"],
            help: [
                .staleness:
                    "The time to plan for. Default epochs, searches and repeats are reduced to fit. Default: 1min per point of a sweep."
            ]), in: 1e-3...1e6)
    package let quick = flag(
        "quick", "Measure only tau and the speeds, in a few seconds: with short runs, and without tuning.",
        [.staleness], OptionTraits(soughtAs: ["fast", "preview", "short"]))
    package let repeats = count(
        "repeats", in: 0...1_000,
        "Measure the excess loss of N workers with this many repeats of each run. 0 also turns off the search for the rows needed. Default: 3 to 16.",
        [.staleness], OptionTraits(rare: true, soughtAs: ["pairs", "twins"]))
    package let defaultsOf = file(
        "defaults-of", "Use the defaults with which the study in this record was made, as --resume does.", [.staleness],
        OptionTraits(rare: true))

    // For `relaxed machine`.
    package let machineRoot = file(
        "machine-root", "Show another machine, from a folder with copies of its /sys, /proc and control groups.",
        [.machine])
    package let measureLatency = flag(
        "measure-latency", "For each pair of workers, measure how long a cache line takes to pass between their CPUs.",
        [.machine],
        OptionTraits(soughtAs: ["latency"]))

    // For `relaxed bench compare`.
    package let threshold = number(
        "threshold", "share", "The share by which a time may grow, such as 0.25 for 25 percent. Default: 0.1.",
        [.benchCompare], expected: "a share from 0 to below 5, such as 0.1 for 10 percent"
    ) { (0..<5).contains($0) }

    // For `relaxed data convert`.
    package let to = choice(
        "to", "format", ["libsvm", "csv"],
        "Output format: libsvm or csv. Default: csv if FILE ends in .csv, otherwise libsvm.", [.dataConvert])

    package let like = file(
        "like", "Use the category and class numbers of this table or model.", [.dataConvert])

    package let scaled = flag(
        "scaled", "Also scale the rows for the first layer of the model in --like. Sparse input is always scaled.",
        [.dataConvert])

    // For `relaxed data generate`.
    package let rows = count(
        "rows", "Number of rows. Default: 20000 for sparse, 4096 for quadratic.",
        [.generateSparse, .generateQuadratic],
        OptionTraits(
            help: [
                .generateSparse: "Number of rows. Default: 20000.",
                .generateQuadratic: "Number of rows. Default: 4096.",
            ]))
    package let features = count(
        "features", in: 1...1 << 31, "Number of features. Default: 47236.", [.generateSparse])
    package let nonzeros = count("nonzeros", "Nonzero features per row. Default: 73.", [.generateSparse])
    package let weightSeed = seed(
        "weight-seed", "Seed of the hidden weights. Use the same one for training and test rows. Default: 1.",
        [.generateSparse])
    package let lipschitz = number("lipschitz", "L", "L, the Lipschitz constant. Default: 1.", [.generateQuadratic])
    package let sigma = number(
        "sigma", "sigma", "sigma, the standard deviation of the rows' gradients. Default: 4.", [.generateQuadratic])
    package let varsigma = number(
        "varsigma", "varsigma", "varsigma, the spread between the workers' gradients. Default: 0.",
        [.generateQuadratic])
    package let gap = number(
        "gap", "gap", "f(x_1) - f*, the initial distance from the smallest loss. Default: 0.1.", [.generateQuadratic])
    package let users = count("users", "Number of users. Default: 2000.", [.generateRatings])
    package let items = count("items", "Number of items. Default: 500.", [.generateRatings])
    package let ratings = count("ratings", "Number of ratings. Default: 100000.", [.generateRatings])
    package let noise = number(
        "noise", "deviation", "Standard deviation of the noise in the ratings. Default: 0.3.", [.generateRatings],
        expected: "0 to 1000000"
    ) { (0...1e6).contains($0) }

    package var rules: [OptionRule] {
        let ofPatterns = [
            pattern.facts, megabytes.facts, updates.facts, servers.facts, pipelined.facts, Options.run.workers.facts,
            Options.clock.compute.facts,
        ]
        return ofPatterns.map { OptionRule($0, excludes: events.facts) }
            + [summary.excludes(Options.files.svg), summary.excludes(Options.files.trace), user.needs(top)]
            + [measureLatency.excludes(machineRoot), legend.needs(figure), size.needs(figure)]
            + [encodeFile, decodeFile].flatMap { [$0.excludes(encode), $0.needs(Options.output.out)] }
            + [decodeFile.excludes(encodeFile), decodeFile.excludes(Options.run.seed)]
            + [parameters.excludes(Options.clock.asParameters)]
            + [
                summary.excludes(figure),
                OptionRule(Options.output.out.facts, needs: figure.facts, verbs: [.theory, .simulate]),
            ]
    }
}
