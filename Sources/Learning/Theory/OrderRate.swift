// States what is known about the orders in which SGD visits the rows.

/// How fast SGD converges with one order of the rows (section 6.6 of the book). The book's own theorems assume draws
/// with replacement.
package struct OrderRate: Sendable {
    /// The value of `--order`.
    package let order: String
    /// How the error falls with K epochs over M rows.
    package let error: String
    package let source: String

    package static let all = [
        OrderRate(order: "with-replacement", error: "1/(MK)", source: "the book's assumption"),
        OrderRate(order: "importance", error: "1/(MK), with less variance", source: "Zhao and Zhang 2015"),
        OrderRate(order: "shuffled", error: "1/(MK)^2 + 1/(M K^3)", source: "Safran and Shamir 2020"),
        OrderRate(order: "flip-flop", error: "1/(MK)^2 + 1/(M K^5)", source: "Rajput et al. 2022"),
        OrderRate(order: "shuffle-once", error: "1/(M K^2)", source: "Safran and Shamir 2020"),
        OrderRate(order: "sequential", error: "1/K^2", source: "Safran and Shamir 2020"),
        OrderRate(order: "blocks", error: "not known", source: ""),
    ]

    /// The assumptions under which these rates hold.
    package static let conditions = """
        The rates are for strongly convex quadratics with M rows, large K and the best step size, without constants \
        and logarithms. That of shuffle-once is for one fixed permutation; the option also reorders its blocks in each \
        epoch. importance gains nothing on rows of equal length.
        """
}
