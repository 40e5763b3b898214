// Declares options about files that a run reads or writes, other than data and records.

import Platform

package final class FileSection: OptionSection {
    package let title = "Files"

    package let modelOut = file(
        .modelOut, "Save the model, for `relaxed predict`.", [.train],
        OptionTraits(soughtAs: ["save", "save-model", "output-model", "model"]))

    package let modelIn = file(
        .modelIn,
        "Continue training this saved model. It keeps its features, classes, penalties and optimizer, and gains new categories. Options that describe the model default to its properties.",
        [.train],
        OptionTraits(rare: true, soughtAs: ["load", "checkpoint"]))

    package let gradientOut = file(
        .gradientOut,
        "Write the gradient of one worker's minibatch at the final model. If the run takes single rows by default, the minibatch has 64. A .npz or .safetensors file has a tensor for each layer, and a .npy file one vector. Any other, such as .f32, has only a little-endian float32 for each parameter.",
        [.train], OptionTraits(rare: true))

    package let updateLog = file(
        .updateLog,
        "For hogwild, asgd, ad-psgd and similar algorithms: write the worker, version read and version written of each update as CSV.",
        [.train],
        OptionTraits(rare: true))

    package let stalenessOut = file(
        .stalenessOut,
        """
        Write the staleness by worker, server and time, and which worker delayed which, to FILE.csv or FILE.json.
        """,
        .training, OptionTraits(rare: true))

    package let recordOrder = file(
        .recordOrder, "Save the order of updates, so that --replay can repeat a run whose threads raced.", [.train],
        OptionTraits(rare: true))

    package let replay = file(
        .replay,
        "Repeat the run of a --record-order file bit for bit, on one thread. The data must be the same. Options that you leave open come from the file.",
        [.train], OptionTraits(rare: true))

    package let computeTrace = file(
        .computeTrace,
        "Write the duration of each worker's computations, for --straggler trace:FILE in another run.", [.train],
        OptionTraits(rare: true))

    package let svg = file(
        .svg,
        """
        Draw the timeline as SVG, or as PDF or PNG if the name ends in .pdf or .png. topology draws the graph. train and bench \
        collectives draw the first 300 events.
        """,
        [.train, .simulate, .topology, .benchCollectives], OptionTraits(rare: true, soughtAs: ["plot", "draw"]))

    package let axisEnd = time(
        "axis-end", "End the time axis of --svg here, to draw several timelines on one scale. Default: the last event.",
        [.train, .simulate, .benchCollectives], OptionTraits(rare: true), in: 0...1e9)

    package let trace = file(
        .trace,
        "Write the timeline as a Chrome trace, for Perfetto. train also shows how long each worker computed and waited.",
        [.train, .simulate, .benchCollectives],
        OptionTraits(rare: true))

    package var rules: [OptionRule] {
        [replay.excludes(recordOrder), replay.excludes(Options.run.seeds), axisEnd.needs(svg)]
            + [stalenessOut.excludes(Options.run.staleness, of: ["off"])]
            + [computeTrace.excludes(Options.clock.clock, of: ["wall", "virtual"])]
            + [replay.excludes(Options.clock.clock, of: ["mpi"])]
            + [svg.facts, trace.facts].map {
                OptionRule($0, needs: Options.clock.clock.facts, of: ["virtual"], verbs: [.benchCollectives])
            }
    }
}
