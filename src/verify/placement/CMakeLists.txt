witan_part()
