// Describes the safeguards that several algorithms share.

/// Sentences for `AlgorithmFacts.safeguards`.
enum Safeguard {
    static let implicitPenalty = """
        An L2 penalty may divide the current weights by 1 + gamma l2, instead of being a part of g. On sparse rows, each \
        row then applies its share of the penalty to its own features.
        """
    static let shrunkVectors = """
        If the codec's error is about as large as the vector, Q first scales the vector down. The error would otherwise \
        grow without limit.
        """
    static let feedbackIfBiased = """
        With a biased codec, each sender adds the error of its previous message to the next one.
        """
}
