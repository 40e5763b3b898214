// Finds the best items for each user, for `relaxed predict --top`. The main thread calls it, and it ranks on all cores.

package import Datasets
package import Objectives
import Platform
package import Reporting

/// The items with the highest predicted ratings, user after user.
package struct Recommendations: JSONRecord {
    private let best: [(user: String, item: String, rating: Float)]

    /// Finds the best `count` items for `user` or, if that is nil, for each known user of `data`. Items that a user has
    /// rated in `data` are left out.
    package init(_ count: Int, by model: RatingsModel, without data: RatingsDataset, for user: Int?) {
        var rated: [UInt32: Set<UInt32>] = [:]
        var users: [UInt32] = []
        for row in 0..<data.rowCount where data[row].user != Rating.unknown {
            if rated[data[row].user] == nil { users.append(data[row].user) }
            rated[data[row].user, default: []].insert(data[row].item)
        }
        if let user { users = [UInt32(user)] }
        let bestByUser = Blocks.map(of: users.count, length: 1) { block in
            let user = users[block.lowerBound]
            return model.best(count, for: Int(user), without: rated[user] ?? []).map { item, rating in
                (user: model.users[Int(user)], item: model.items[item], rating: rating)
            }
        }
        best = bestByUser.flatMap(\.self)
    }

    /// Lines with user, item and rating, separated by tabs. `text` formats the names.
    package func lines(_ text: (String) -> String) -> String {
        best.map { "\(text($0.user))\t\(text($0.item))\t\($0.rating)\n" }.joined()
    }

    package var table: TextTable {
        TextTable(
            best,
            [
                .text("user") { $0.user }, .text("item") { $0.item },
                .number("predicted rating") { Quantity.fixed(Double($0.rating), decimals: 3) },
            ])
    }

    package var json: JSONObject {
        ["best": best.map { ["user": $0.user, "item": $0.item, "rating": $0.rating] as JSONObject }]
    }
}
