// Declares options about the model and its loss.

import Platform

package final class ModelSection: OptionSection {
    package let title = "Model"

    package let objective = text(
        .objective, "loss",
        "Loss: logistic, hinge, squared or softmax. Default: chosen from the labels.", .problems.union([.survey]),
        OptionTraits(soughtAs: ["loss"]), example: "squared")

    package let hidden = text(
        .hidden, "widths", "Widths of the hidden layers, such as 256,128, or none.", .problems.union([.survey]),
        OptionTraits(soughtAs: ["layers", "hidden-layers"]), example: "4")

    package let activation = choice(
        .activation, "function", ["relu", "tanh", "gelu"],
        "Activation function of the hidden layers: relu, tanh or gelu (in its tanh form). Default: relu.", .problems,
        OptionTraits(rare: true))

    package let l2 = number(
        .l2, "weight",
        """
        L2 regularisation: add (l2 / 2) |w|^2 to the loss. For ratings, w is the factors and biases that a rating \
        uses. Default: 0; for ratings 0.1 times their scale, which is 1 for stars.
        """, .problems, OptionTraits(rare: true, soughtAs: ["reg", "lambda", "alpha"]),
        expected: "a number of at least 0"
    ) { $0 >= 0 && Float($0).isFinite }

    package let intercept = flag(
        .intercept, "For sparse rows: learn an intercept, to which --l2 does not apply. This is the default.",
        .problems, OptionTraits(rare: true))

    package let noIntercept = flag(
        .noIntercept, "For sparse rows: learn no intercept.", .problems, OptionTraits(rare: true))

    package let factors = count(
        .factors,
        """
        Read the data as ratings, and learn a matrix factorisation with this many factors, plus biases. Default: 16; \
        for data generate ratings 4.
        """,
        [.train, .staleness, .generateRatings], OptionTraits(rare: true))

    package var rules: [OptionRule] { [intercept.excludes(noIntercept)] }
}
