// Declares options about a training run: the algorithm, its workers, its steps, and when it stops.

import Platform

// Help texts, or their beginnings, that several verbs share. `\u{20}` is a space at the end of a line.
private let onePerCoreHelp = "N, the number of workers. Default: one per core."
private let threadsHelp = "The number of threads. Default: by the size of the file."
private let eightWorkersHelp = "N, the number of workers. Default: 8."
private let algorithmHelp = """
    One algorithm, or several to compare, such as asgd,hogwild. `relaxed algorithms` lists them. Settings and options \
    for one algorithm follow its name and a colon: dsgd:topology=torus,epochs=2. Default:\u{20}
    """
private let stepSizeHelp = """
    The step size (learning rate): a number, a schedule such as 0.1/t, auto (estimated from the data), pilot (found by \
    short trial runs) or theory (from the book's theorems). Default:\u{20}
    """
private let sweepHelp = """
    Make a run for each value of an option or setting, such as l2=0,0.01. Several sweeps make a grid. Some options \
    take a list directly: --step-size 0.01,0.1.
    """
private let maxSecondsHelp =
    "Make fewer iterations, and leave out large sizes, so that the benchmark takes about this long at most."
private let seedsHelp = "Repeat each run with this many seeds, or with the seeds of a list such as 1,2,7."
private let roundsHelp = """
    Repeat the whole sweep this many times, at most 1000. -n and -w apply to each round. `bench compare` estimates the \
    noise from the rounds. Default: 5, and more for undecided leaders; with -n, --clock or a file of tensors, usually 1.
    """

package final class RunSection: OptionSection {
    package let title = "Run"

    package let algorithm = text(
        .algorithm, "names",
        """
        Algorithms, separated by commas. `relaxed algorithms` lists those for training. Settings, and options for one \
        algorithm, follow its name and a colon: sgd,csgd:codec=qsgd:levels=4,bucket=64,epochs=2.
        """,
        [.train, .staleness, .theory, .advise, .benchCollectives],
        OptionTraits(
            soughtAs: ["algo", "method"],
            help: [
                .train: algorithmHelp + "chosen from the data.",
                .staleness: algorithmHelp + "asgd,hogwild, and ad-psgd for its tau and speed only.",
                .theory: "Algorithms, separated by commas. Default: seven that cover all theorems.",
                .advise: "Compare only these algorithms, such as csgd,diloco:period=500.",
                .benchCollectives: "The collectives to time, separated by commas.",
            ]),
        example: "hogwild")

    package let workers = text(
        .workers, "count",
        "N, the number of workers, or all for one per core. staleness, advise and bench collectives take several: 1-8 means 1, 2, 4 and 8.",
        .problems.union([
            .predict, .simulate, .topology, .machine, .benchCollectives, .dataInfo, .generateQuadratic,
            .benchCodecs, .survey,
        ]),
        OptionTraits(
            soughtAs: ["threads", "jobs", "np", "num-workers", "processes", "cores"],
            help: [
                .train: "N, the number of workers, or all for one per core. Default: chosen for the job.",
                .machine: onePerCoreHelp, .survey: "The largest number of workers. Default: one per core.",
                .benchCollectives:
                    "N, the number of workers, or a range: 2-16 means 2, 4, 8 and 16. Default: one per core; on the virtual clock, 8.",
                .staleness:
                    "N, the number of workers, or a range: 1-8 means 1, 2, 4 and 8. Default: 1, 2, 4 and so on, up to all cores.",
                .advise: "N, the number of workers, or a range: 2-16 means 2, 4, 8 and 16. Default: 8.",
                .theory: eightWorkersHelp, .topology: eightWorkersHelp, .generateQuadratic: eightWorkersHelp,
                .simulate: "N, the number of workers.",
                .predict: threadsHelp, .dataInfo: threadsHelp,
                .benchCodecs:
                    "N, the number of workers that encode at once and share the memory's bandwidth. Default: 1.",
            ]),
        example: "2")

    package let epochs = count(
        .epochs, "Passes over the rows. Default: 5 to 20, or 200 for gd.", .problems,
        OptionTraits(
            soughtAs: ["iterations", "passes"],
            help: [
                .staleness: "Passes over the rows. Default: up to 40, rising with N, and fewer to fit the budget.",
                .theory: "Passes over the rows. Default: 5.", .advise: "Passes over the rows. Default: 2.",
            ]))

    package let rounds = count(
        "rounds",
        "With local steps, as in fedavg and diloco: end after this many rounds, instead of --epochs.",
        .training.union(Set<Verb>.benchmarks),
        OptionTraits(
            rare: true,
            help: [.benchCodecs: roundsHelp, .benchCollectives: roundsHelp, .benchMailboxes: roundsHelp]))

    package let steps = count(
        "steps", "End when the workers have computed this many minibatches each, on average.",
        .training,
        OptionTraits(rare: true, soughtAs: ["max-steps"]))

    package let batchSize = count(
        .batchSize, value: "rows", in: 1...Int(Int32.max),
        "B, the rows in a worker's minibatch. Default: 64, but 1 for sgd, asgd, hogwild and the like.", .problems,
        OptionTraits(
            soughtAs: ["batch", "minibatch", "minibatch-size"],
            help: [
                .train: "B, the rows in a worker's minibatch. Default: depends on the data and the algorithm.",
                .staleness:
                    "B, the rows in a worker's minibatch. Default: 64. asgd, hogwild and the like take 1, or 32 for a "
                    + "neural network unless --step-size is given, or 128 without data and model.",
                .theory: "B, the rows in a worker's minibatch. Default: 64.",
                .advise: "B, the rows in a worker's minibatch. Default: 64.",
            ]))

    package let stepSize = text(
        .stepSize, "schedule",
        """
        gamma: a number, auto, pilot, theory, or a schedule such as 0.1/t, 0.001*cosine or pilot*linear. Default: pilot \
        for train, otherwise auto.
        """, .training,
        OptionTraits(
            soughtAs: ["lr", "learning-rate", "gamma", "eta", "step"],
            help: [
                .train: stepSizeHelp + "pilot.",
                .staleness: stepSizeHelp + "the best for each algorithm and N, falling to 0.",
            ]),
        example: "0.1")

    package let seed = CommandOptions.seed(
        .seed, "Seed of every random choice. Default: 1.",
        .problems.union([.topology, .codecs, .benchCodecs, .benchCollectives, .generateSparse, .generateRatings]),
        OptionTraits(rareVerbs: .training, soughtAs: ["random-seed", "random-state"]))

    package let seeds = text(
        .seeds, "count or list",
        "Repeat each run with this many seeds, or with a list of seeds such as 1,2,7.",
        .training,
        OptionTraits(soughtAs: ["repeats", "repeat", "runs"], help: [.train: seedsHelp, .staleness: seedsHelp]),
        example: "2")

    package let sweep = text(
        "sweep", "name=a,b",
        """
        Run with each value of an option or of an algorithm's setting. Several sweeps make a grid. Values that contain \
        commas are separated by semicolons, and flags take yes,no. --step-size, --batch-size, --workers, --bandwidth \
        and --latency take lists as a short form.
        """, .training,
        OptionTraits(
            soughtAs: ["grid", "vary"], separator: "\n", help: [.train: sweepHelp, .staleness: sweepHelp]),
        example: "epochs=1,2")

    package let tune = search(
        "tune",
        """
        --tune step-size searches for the best step size of each algorithm, so that they are compared fairly. \
        step-size:trials=K makes K trials, and step-size:by=training judges them by the training loss instead of \
        held-out training rows.
        """, .training,
        OptionTraits(soughtAs: ["search", "lr-find"]))

    package let withTrain = flag(
        "with-train", "Also run what `relaxed train` runs by default, with each number of workers.", [.staleness],
        OptionTraits(rare: true))

    package let jobs = count(
        "jobs", in: 1...4_096,
        "With --clock virtual: make at most this many runs side by side, if memory allows. Default: one per core.",
        .training, OptionTraits(rare: true, soughtAs: ["parallel"]))

    package let targetLoss = number(
        .targetLoss, "loss",
        "Stop at this loss. For report: compare seconds and bytes to reach this loss.",
        [.train, .staleness, .advise, .report],
        OptionTraits(
            rareVerbs: .training,
            help: [
                .train: "Stop at this loss.", .staleness: "Stop at this loss, and use it as the target.",
                .advise: "Loss to reach. Default: that of a study, near the best of one worker.",
                .report: "Draw this loss, and compare seconds and bytes to reach it.",
            ]))

    package let targetAccuracy = number(
        "target-accuracy", "share", "Stop at this accuracy, such as 0.95.", .training,
        OptionTraits(
            rare: true, help: [.staleness: "Stop at this accuracy. It needs --repeats 0: a study's target is a loss."]),
        expected: "a share above 0 and at most 1, such as 0.95"
    ) { $0 > 0 && $0 <= 1 }

    package let maxSeconds = time(
        .maxSeconds, "Stop after this much training time; evaluation does not count.",
        .training.union([.benchCodecs, .benchCollectives, .machine]),
        OptionTraits(
            rare: true, soughtAs: ["timeout", "time-limit"],
            help: [
                .machine: "Give up --measure-latency if it would take longer than this.", .benchCodecs: maxSecondsHelp,
                .benchCollectives: maxSecondsHelp,
            ]), in: 1e-9...1e9)

    package let earlyStop = count(
        .earlyStop, "Stop when the test loss has not improved for this many evaluations, and keep the best model.",
        .training,
        OptionTraits(rare: true, soughtAs: ["patience", "early-stopping"]))

    package let order = choice(
        .order, "order",
        ["shuffle-once", "shuffled", "blocks", "with-replacement", "sequential", "flip-flop", "importance"],
        """
        Order of the rows: shuffle-once (shuffled before the first epoch; then blocks of 64 rows in a new order each \
        epoch), shuffled (a new order each epoch), blocks (blocks of 64 neighbouring rows), with-replacement, \
        sequential, flip-flop (shuffled, and every second epoch backwards) or importance (linear models: long rows are \
        drawn more often and weigh less). Default: shuffle-once; for data-parallel algorithms and dense rows shuffled.
        """, .training, OptionTraits(rare: true, soughtAs: ["shuffle"]))

    package let partition = text(
        .partition, "kind",
        """
        Which rows each worker has: iid (random), consecutive, sorted (by label), column:NAME (sorted by a column), \
        by:COLUMN (one worker for each value, with all its rows) or dirichlet:ALPHA (a small ALPHA gives each worker few \
        classes; add ,sizes=unequal for unequal numbers of rows). Default: chunks spread evenly over the data.
        """, .training.union([.theory]),
        OptionTraits(
            rareVerbs: [.staleness, .theory],
            help: [
                .train:
                    "How the rows are divided among the workers, such as iid (at random), sorted (by label), dirichlet:0.1 or by:COLUMN."
            ]), example: "iid")

    package let optimizer = text(
        .optimizer, "name",
        """
        How a worker or server steps along a gradient, such as sgd, nesterov, adagrad or adamw:beta2=0.95. \
        --step-size auto is 0.001 for Adam, and 0.1 for Adagrad. Default: sgd; for a neural network, the pilot may add momentum.
        """, .training, OptionTraits(rare: true), example: "sgd", takesHyphens: false)

    package let outerOptimizer = text(
        "outer-optimizer", "name",
        "The optimizer of the outer step in diloco, fedavg and their relatives. It is the same as their setting outer.",
        .training, OptionTraits(rare: true), example: "adam", takesHyphens: false)

    package let momentum = number(
        .momentum, "mu", "Heavy-ball momentum, above -1 and below 1. Default: 0.", .training,
        OptionTraits(rare: true), expected: "above -1 and below 1"
    ) { abs($0) < 1 }

    package let nesterov = flag(
        .nesterov, "Use Nesterov momentum instead of heavy-ball momentum.", .training, OptionTraits(rare: true))

    package let weightDecay = number(
        .weightDecay, "weight",
        """
        L2 weight decay: add this multiple of every parameter, biases included, to its gradient. adamw shrinks the \
        parameters directly instead.
        """, .training,
        OptionTraits(rare: true), expected: "a number of at least 0"
    ) { $0 >= 0 && Float($0).isFinite }

    package let clipGradient = number(
        .clipGradient, "norm", "Clip each worker's minibatch gradient to this norm.", .training,
        OptionTraits(rare: true, soughtAs: ["clip-norm", "max-norm", "clip"]), expected: "a number above 0"
    ) { $0 > 0 }

    package let denseShare = number(
        .denseShare, "factor",
        """
        For a neural network on sparse rows: give its dense part this share of the step size of its embedding table. \
        Default: 1 if a named algorithm or a study gets a step size; otherwise chosen from the data.
        """, .training, OptionTraits(rare: true), expected: "a number from 1e-06 to 1000"
    ) { (1e-6...1e3).contains($0) }

    package let warmUp = number(
        .warmUp, "epochs", "Increase the step size linearly from 0 during this many epochs.", .training,
        OptionTraits(rare: true, soughtAs: ["warmup"]), expected: "a number of at least 0"
    ) { $0 >= 0 }

    package let warmUpSteps = count(
        "warm-up-steps", in: 0...1_000_000_000,
        "Increase the step size linearly from 0 during this many steps, counted as for --steps.", .training,
        OptionTraits(rare: true, soughtAs: ["warmup-steps"]))

    package let lineSearch = flag(
        .lineSearch, "gd: halve each step until the loss falls by at least (gamma / 2) |f'(x)|^2.", .training,
        OptionTraits(rare: true, soughtAs: ["armijo", "backtracking"]))

    package let evaluationsPerEpoch = count(
        .evaluationsPerEpoch, in: 0...1_000_000,
        """
        Evaluations per epoch; 0 evaluates only the initial and the final model. Default: 1, or fewer if evaluation \
        would take more than a fifth of the training time.
        """, .training, OptionTraits(rare: true))

    package let evaluateEvery = count(
        "evaluate-every", value: "steps", "Steps between two evaluations, counted as for --steps.", .training,
        OptionTraits(rare: true, soughtAs: ["eval-every", "eval-steps"]))

    package let trainLoss = choice(
        .trainLoss, "times", ["every", "ends", "end", "never"],
        """
        When to compute the training loss in addition to the test loss: every (evaluation), ends (initial and final \
        model), end (final model) or never. Default: chosen so that evaluation takes little time.
        """, .training, OptionTraits(rare: true))

    package let gradientNorm = choice(
        .gradientNorm, "times", ["never", "every", "ends", "end"],
        """
        When to compute the squared gradient norm over all training rows, which takes about as long as an epoch: \
        every, ends, end or never, as for --train-loss. Default: never.
        """, .training, OptionTraits(rare: true))

    package let placement = text(
        .placement, "policy",
        """
        How to pin workers: physical-first, compact, scatter, spread (over the L3 caches), none, CPUs such as 0-3,8, or \
        a distance: smt-siblings, one-l3, across-l3s, across-nodes or across-sockets. In train, staleness, bench \
        collectives and bench mailboxes, `distances` compares all distances that the machine has. Default: physical-first; with \
        --clock mpi, none.
        """,
        .training.union(Set<Verb>.benchmarks).union([.machine]),
        OptionTraits(rare: true, soughtAs: ["pin", "affinity", "cpus", "distances", "numa"]),
        example: "none")

    package let faults = text(
        .faults, "faults",
        """
        Simulate faults. For example, with loss:0.1+stop:3:200:100 a tenth of all messages is lost, and worker 3 stops \
        for 100 rounds from round 200. trace:FILE reads such stops from lines of WORKER FROM ROUNDS.
        """, .training, OptionTraits(rare: true), example: "loss:0.1")

    package let staleness = choice(
        .staleness, "how", ["sampled", "exact", "off"],
        """
        How to record staleness: sampled, exact (records every update, which slows hogwild down) or off. Default: \
        sampled.
        """, .training, OptionTraits(rare: true))

    package let stalenessEvery = count(
        .stalenessEvery, value: "updates", "With --staleness sampled: record one hogwild update in this many.",
        .training,
        OptionTraits(rare: true))

    package let measureCost = flag(
        .measureCost, "After the run, measure for up to 4 seconds how much recording staleness slows it down.",
        .training, OptionTraits(rare: true))

    package var rules: [OptionRule] {
        [
            nesterov.needs(momentum), stalenessEvery.excludes(staleness, of: ["exact", "off"]),
            measureCost.excludes(staleness, of: ["off"]), momentum.excludes(optimizer, of: ["adam"]),
            steps.excludes(epochs), steps.excludes(rounds), warmUpSteps.excludes(warmUp),
            evaluateEvery.excludes(evaluationsPerEpoch),
            rounds.excludes(epochs), targetAccuracy.excludes(targetLoss),
            tune.excludes(Options.files.replay),
        ]
    }
}
