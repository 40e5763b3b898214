// Finds the columns of the user, the item and the rating by their names.

internal import Platform

/// The columns whose names in the header suggest users, items and ratings.
struct RatingColumns {
    private var user: Int?
    private var item: Int?
    private var rating: Int?
    /// Other columns that may have the users, the items or the ratings.
    private var others: [Int] = []
    /// Columns whose names suit the same role equally well.
    private var ambiguous: [Int] = []

    /// Whether the words of a comment line are the names of all three columns, as opposed to prose such as `MovieLens
    /// user ratings`.
    static func areNamed(by words: [String]) -> Bool {
        let names = Set(words.map { $0.lowercased().filter(\.isLetter) })
        func isPresent(_ word: String) -> Bool { names.contains(word) || names.contains(word + "id") }
        return [userWords, itemWords, ratingWords].allSatisfy { $0.contains(where: isPresent) }
    }

    private static let ratingWords = [
        "rating", "stars", "score", "grade", "overall", "rate", "vote", "preference", "points",
    ]
    private static let userWords = [
        "user", "reviewer", "customer", "member", "visitor", "client", "account", "uid", "profile", "person", "buyer",
    ]
    private static let itemWords = [
        "item", "movie", "film", "product", "book", "isbn", "asin", "business", "song", "track", "artist", "anime",
        "joke", "restaurant", "game", "recipe", "article", "course", "place", "beer", "sku", "iid",
    ]
    /// A column whose name contains one of these words is not taken for the user, the item or the rating.
    private static let excludedWords = [
        "time", "date", "review", "comment", "text", "summary", "genre", "helpful", "index", "year",
    ]

    init(_ fields: [String]) {
        let names = fields.map { $0.lowercased() }
        var equalMatches: [Int] = []
        func isID(_ k: Int) -> Bool { names[k].hasSuffix("id") }
        func isTaken(_ k: Int) -> Bool { k == rating || k == user || k == item }
        func hasAny(_ words: [String], in k: Int) -> Bool { words.contains { names[k].contains($0) } }
        /// The unassigned column that suits `words` best: one with exactly such a name, else one that contains it.
        func bestMatch(_ words: [String]) -> Int? {
            if let exact = names.indices.first(where: { !isTaken($0) && words.contains(names[$0]) }) { return exact }
            let matches = names.indices.filter { k in
                // The exception keeps names such as `reviewerID`.
                let isExcluded = hasAny(Self.excludedWords, in: k) && !names[k].hasPrefix("review")
                return !isTaken(k) && !isExcluded && hasAny(words, in: k)
            }
            // Exclude false matches: `rating_id` is not a column of ratings, and `uuid` is not a column of users.
            let isForRatings = words == Self.ratingWords
            let usable = matches.filter { isForRatings ? !isID($0) : !["uuid", "guid"].contains(names[$0]) }
            guard let match = usable.first, !isID(match) else { return usable.first }
            // Among the names with the same word, `user_id` is a better match than `user_age`.
            let matchedWords = words.filter { names[match].contains($0) }
            let alike = usable.filter { hasAny(matchedWords, in: $0) }
            if let id = alike.first(where: isID) { return id }
            if alike.count > 1 { equalMatches = alike }
            return match
        }
        rating = bestMatch(Self.ratingWords)
        user = bestMatch(Self.userWords)
        item = bestMatch(Self.itemWords)
        ambiguous = equalMatches
        others = names.indices.filter { k in
            !isTaken(k) && !["", "id", "#"].contains(names[k]) && !hasAny(Self.excludedWords, in: k)
        }
    }

    /// Whether the names suggest ratings: they have a user, and an item or a rating.
    var areKnown: Bool { user != nil && (item != nil || rating != nil) }

    /// The columns of the user, the item and, if there is one, the rating.
    func columns(_ fields: [String], needsRatings: Bool, name: String) throws(InputError) -> [Int] {
        // Up to three columns with unknown names are taken in order, unless the third looks like a time.
        let mayHaveRatingThird = rating == nil || rating == 2
        if user == nil && item == nil && fields.count <= 3 && mayHaveRatingThird {
            let third = rating == nil && fields.count == 3 ? fields[2].lowercased() : ""
            if !["time", "date", "year"].contains(where: { third.contains($0) }) { return Array(fields.indices) }
            if !needsRatings { return [0, 1] }
        }
        let remedy = "\(Setting.columns) with the columns of the user, the item and the rating"
        guard ambiguous.isEmpty else {
            throw InputError(
                at: "\(name):1",
                found: "the similar columns \(ambiguous.map { fields[$0] }.joined(separator: " and "))",
                expected: remedy)
        }
        var user = user
        var item = item
        var rating = rating
        // If one of user, item and rating was not found by name, and exactly one column is left over, use that column
        // for it.
        if others.count == 1 {
            let lacksRating = rating == nil && needsRatings
            if user == nil && item != nil && !lacksRating {
                user = others[0]
            } else if item == nil && user != nil && !lacksRating {
                item = others[0]
            } else if lacksRating && user != nil && item != nil {
                rating = others[0]
            }
        }
        if let user, let item, rating != nil || !needsRatings { return [user, item] + [rating].compactMap(\.self) }
        let missing = if user == nil { "users" } else if item == nil { "items" } else { "ratings" }
        throw InputError(
            at: "\(name):1", found: "columns \(fields.joined(separator: ", ")), none of them named like \(missing)",
            expected: remedy)
    }
}
